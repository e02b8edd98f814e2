/** Starts the page, or says why it cannot start. */
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';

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
      <p className="notice" role="alert">
        The page could not start: {error.message}. Reload it to try again.
      </p>,
    ),
);
