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
      <div className="notice" role="alert">
        The wallet is not available at the moment. Reload the page to try again.
        <details>{error.message}</details>
      </div>,
    ),
);
