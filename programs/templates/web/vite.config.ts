/** Builds the page. During development, it also serves the page and the relay. */
import { defineConfig, type Plugin } from 'vite';
import { readNetwork } from './server/network.ts';
import { createRelay, openRelayTable } from './server/relay.ts';

const relay: Plugin = {
  name: 'relay',
  async configureServer({ middlewares }) {
    middlewares.use('/relay', createRelay(await openRelayTable()));
  },
};

export default defineConfig({
  root: 'page',
  build: { outDir: '../dist', emptyOutDir: true, chunkSizeWarningLimit: 2_000 },
  clearScreen: false,
  define: { NETWORK: JSON.stringify(readNetwork()) },
  plugins: [relay],
  // Anwansi is a link to a folder outside this project, which has no React of its own.
  resolve: { dedupe: ['react'] },
  // Vite does not notice an upgrade of a linked package, so `force` bundles it at each start.
  optimizeDeps: { force: true, include: ['anwansi/client', 'anwansi/hooks', 'anwansi/table'] },
});
