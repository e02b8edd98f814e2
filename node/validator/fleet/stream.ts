/** Checks that a NATS server suits a fleet, and creates the JetStream stream that holds its tasks. */
import {
  AckPolicy,
  JetStreamApiError,
  type JetStreamManager,
  jetstreamManager,
  RetentionPolicy,
  StorageType,
  type StreamInfo,
} from '@nats-io/jetstream';
import { type NatsConnection, nanos } from '@nats-io/transport-node';
import { plainText } from '../../base/text.ts';
import { checkPayload, consumerName, type FleetLog, requestMs, streamName } from './connection.ts';
import { FleetError } from './error.ts';

/** Maximum number of cores that may wait for a task. The server's default is 512. */
const waitingCountMax = 1_048_576;
/** The fewest replicas that keep a majority when one server fails. */
const clusterReplicas = 3;
const taskSubjects = 'task.*';

const streamConfig = {
  name: streamName,
  description: 'Tasks of an Anwansi fleet',
  subjects: [taskSubjects],
  retention: RetentionPolicy.Workqueue,
  storage: StorageType.Memory,
};

type CheckedServer = {
  readonly api: JetStreamManager;
  /** The stream of an earlier connection. */
  readonly earlier: StreamInfo | null;
};

/** Changes nothing on the server. @throws FleetError `FLEET_SERVER` */
export async function checkServer(nats: NatsConnection): Promise<CheckedServer> {
  checkPayload(nats);
  try {
    const api = await jetstreamManager(nats, { timeout: requestMs });
    let earlier: StreamInfo | null = null;
    for await (const name of api.streams.names())
      if (name === streamName) earlier = await api.streams.info(name);
    if (earlier !== null && earlier.config.description !== streamConfig.description)
      throw foreignStream(streamName);
    for await (const name of api.streams.names(taskSubjects))
      if (name !== streamName) throw foreignStream(name);
    return { api, earlier };
  } catch (cause) {
    if (cause instanceof FleetError) throw cause;
    const reason = plainText((cause as Error).message, 100);
    const message = `JetStream is not available on the NATS server: ${reason}`;
    throw new FleetError('FLEET_SERVER', message, { cause });
  }
}

function foreignStream(name: string): FleetError {
  return new FleetError(
    'FLEET_SERVER',
    `the stream ${plainText(name, 48)} of another application has the name or the subjects that the ` +
      'fleet needs: give the fleet its own NATS server or account',
  );
}

/** Provides an empty stream and its consumer. @throws FleetError `FLEET_SERVER`; errors of JetStream */
export async function createStream(
  nats: NatsConnection,
  { leaseMs, log }: { readonly leaseMs: number; readonly log: FleetLog },
): Promise<JetStreamManager> {
  const { api, earlier } = await checkServer(nats);
  // A replicated stream is reused, because it could not be created again while a server is down.
  if (earlier?.config.num_replicas === clusterReplicas) await api.streams.purge(streamName);
  else {
    if (earlier !== null) await api.streams.delete(streamName);
    const replicas = nats.info?.cluster ? clusterReplicas : 1;
    await api.streams.add({ ...streamConfig, num_replicas: replicas }).catch((reason: unknown) => {
      if (replicas === 1 || !(reason instanceof JetStreamApiError)) throw reason;
      log.warn({ reason }, 'the cluster cannot replicate the queue, so one server holds it');
      return api.streams.add(streamConfig);
    });
  }
  await api.consumers
    .add(streamName, {
      durable_name: consumerName,
      ack_policy: AckPolicy.Explicit,
      ack_wait: nanos(leaseMs),
      max_ack_pending: -1,
      max_waiting: waitingCountMax,
    })
    .catch((error: unknown) => {
      if (earlier === null || !(error instanceof JetStreamApiError)) throw error;
      // The consumer of a reused stream may have another lease.
      return api.consumers.update(streamName, consumerName, { ack_wait: nanos(leaseMs) });
    });
  return api;
}
