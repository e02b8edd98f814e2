/** Starts the page, or says why it cannot start. */
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { ReadProblem } from './read-problem.tsx';

const root = createRoot(document.getElementById('app')!);

import('./app.tsx').then(
  ({ App }) =>
    root.render(
      <StrictMode>
        <App />
      </StrictMode>,
    ),
  (error: Error) =>
    root.render(
      <ReadProblem cause={error}>The wallet could not start. Reload the page.</ReadProblem>,
    ),
);
