/** Serves a mirror's lag to Prometheus, on the loopback address. */
import { Gauge, Registry } from '@prometheus-io/client';
import { createMetricsApp } from '../validator/api/metrics.ts';
import { type Listening, startApi } from '../validator/api/server.ts';
import type { MirrorProgress } from './mirror.ts';

/**
 * @param progress - The last report, if there has been one.
 * @throws ApiServerError API_LISTEN
 */
export function serveMirrorMetrics(
  port: number,
  progress: () => MirrorProgress | undefined,
): Promise<Listening> {
  const registry = new Registry();
  const startMs = Date.now();
  const gauge = (name: string, help: string, read: () => number): void => {
    const one: Gauge = new Gauge({
      name,
      help,
      registers: [registry],
      collect: () => one.set(Math.max(0, read())),
    });
  };
  gauge(
    'anwansi_mirror_lag_versions',
    'Versions that the node has proved, and that the mirror has not stored yet.',
    () => (progress()?.latest ?? 0) - (progress()?.version ?? 0),
  );
  gauge(
    'anwansi_mirror_lag_seconds',
    'Age of the latest state that the mirror has stored completely, or the time since its start.',
    () => (Date.now() - (progress()?.timeMs ?? startMs)) / 1_000,
  );
  const log = (): void => {};
  const app = createMetricsApp({ registry }, { token: null, allowedHosts: [] }, log);
  return startApi({ app, host: '127.0.0.1', port, allowRemote: false, log });
}
