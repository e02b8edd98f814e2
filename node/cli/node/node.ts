/** The commands `node init`, `node status`, `node peers`, `node duties` and `node doctor`. */

import { hex } from '../../../protocol/bytes.ts';
import { catchUpText } from '../../api-schema/catch-up-text.ts';
import { dissentTexts } from '../../api-schema/dissent-view.ts';
import type { NameView } from '../../api-schema/name-view.ts';
import { tableSpaceText } from '../../api-schema/table-space-text.ts';
import { defaultConfigFile, defaultPorts } from '../../base/defaults.ts';
import { writeOnce, writeWhole } from '../../base/files.ts';
import { operatorPaths } from '../../base/paths.ts';
import { plainText, seatsText, shellWord, validatorText } from '../../base/text.ts';
import type { DutyView, Finding, PageOptions, Peer, Status } from '../../client/http/http.ts';
import { configTemplate } from '../../validator/operator/config.ts';
import { formatValidator, seatOf } from '../../validator/operator/genesis.ts';
import { makeKeys, readKey } from '../../validator/operator/keys.ts';
import {
  agoText,
  askNode,
  latestList,
  limitOption,
  nodeOptions,
  openClient,
  shortened,
} from '../connection/connect.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { epochLines, ownState } from '../connection/print-seats.ts';
import { defineCommand } from '../frame/command.ts';
import { exitCodes } from '../frame/error.ts';
import { table } from '../frame/output.ts';

export const nodeInit = defineCommand({
  name: 'node init',
  summary: 'Create keys and settings for a node; existing ones are kept.',
  examples: [
    ['anwansi node init', 'In the standard folders of this system.'],
    ['anwansi node init --data-dir /data', 'All in one folder, as for containers.'],
  ],
  options: { dataDir: dataDirOption },
  run: async (context, { dataDir }) => {
    const { peerIdOf } = await import('../../validator/network/peers/dial-peers.ts');
    const directory = dataDirectory(context, dataDir);
    const paths = await operatorPaths(directory);
    const done = await makeKeys(paths);
    const seat = seatOf(await readKey(paths, paths.seatKey));
    const peerId = await peerIdOf(await readKey(paths, paths.peerKey));
    await writeWhole(paths.validator, formatValidator({ seat, peerId }));
    const fresh = await writeOnce(paths.config, configTemplate());
    const made = fresh ? [...done.made, paths.config] : done.made;
    const kept = fresh ? done.kept : [...done.kept, paths.config];

    const { output } = context;
    for (const file of kept) output.note(`kept ${file}`);
    for (const file of made) output.note(`made ${file}`);
    const publicKey = hex(seat.publicKey);
    const place = directory === null ? '' : ` --data-dir ${shellWord(directory)}`;
    output.result(
      { publicKey, peerId, validator: paths.validator, config: paths.config, made, kept },
      [
        `public key  ${publicKey}`,
        `peer id     ${peerId}`,
        `public part ${paths.validator}`,
        '',
        'Keep the keys/ folder secret, and back it up.',
        'Send validator.json to the person who creates the genesis. With genesis.cbor in this folder:',
        `  anwansi node start --genesis genesis.cbor${place}`,
        `All but the first node also need the address of another one: --peer HOST:${defaultPorts.peers}`,
      ].join('\n'),
    );
  },
});

export const nodeStatus = defineCommand({
  name: 'node status',
  summary: 'Show the status of a node: last final block, sync, and problems.',
  examples: [
    ['anwansi node status', 'The node on this computer.'],
    ['anwansi node status --api https://node.example --json', 'Another node, as JSON.'],
  ],
  misnamed: {
    '--data-dir':
      'Set ANWANSI_DATA_DIR, or pass --api with the URL that the node printed when it started.',
  },
  options: nodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const status = await client.status({ signal });
      const epoch = await client.epoch({ signal });
      const dissent = await client.dissent({ signal });
      const { declaredNames } = await import('../../client/http/names.ts');
      const names = await declaredNames(client, { signal });
      const lines = [
        ...statusLines(status, client.url),
        ...nameLines(names),
        ...dissentTexts(dissent).map(
          (text, at) => `${(at === 0 ? 'dissent' : '').padEnd(10)}${plainText(text, 160)}`,
        ),
        ...epochLines(epoch),
      ];
      const now = { epoch: { ...epoch, state: ownState(epoch).state } };
      output.result({ api: client.url, ...status, ...now, dissent, names }, lines.join('\n'));
    }),
});

/** Maximum number of names in the text of the status. */
const nameCountMax = 32;

function nameLines(names: readonly NameView[]): readonly string[] {
  if (names.length === 0) return [];
  const more = names.length - nameCountMax;
  return [
    'names     declared by the validators themselves, not verified',
    ...names
      .slice(0, nameCountMax)
      .map((one) => `          seat ${one.seat}: ${validatorText(one)}`),
    ...(more > 0 ? [`          and ${more} more, which --json lists`] : []),
  ];
}

function statusLines(status: Status, url: string): readonly string[] {
  const { final, sync, reason, heard, quorum, seats, seat, clock, warnings } = status;
  const missing = Array.from({ length: Math.min(seats, 4_096) }, (_, index) => index).filter(
    (index) => !heard.includes(index),
  );
  const silent = missing.length === 0 ? '' : `, missing ${seatsText(missing)}`;
  const isRestoring = warnings.some(({ code }) => code === 'NODE_RESTORING');
  return [
    `node      ${url}, ${plainText(status.software, 60)}`,
    `network   ${status.network}`,
    `rules     ${status.rules}`,
    `sync      ${sync}${reason === null ? '' : `: ${plainText(reason.meaning, 160)}`}`,
    ...(reason === null ? [] : [`          ${plainText(reason.remedy, 160)}`]),
    `final     height ${final.height}, ${agoText(final.timeMs)}, ${final.hash}`,
    ...(status.catchUp ? [`time      ${catchUpText(status.catchUp)}`] : []),
    `seat      ${seat ?? (isRestoring ? 'inactive until the restore ends' : 'none: an observer')}${isRestoring ? '' : `, of ${seats} seats numbered from 0`}`,
    `heard     ${heard.length} seats${silent}; a quorum needs ${quorum}`,
    ...(clock.text ? [`clock     ${plainText(clock.text, 300)}`] : []),
    `peers     ${status.peers}`,
    `tables    ${tableSpaceText(status.tableSpace)}`,
    ...(status.historyStart ? [`history   from height ${status.historyStart}`] : []),
    ...(status.snapshot
      ? [`snapshot  downloading height ${status.snapshot.height}: ${status.snapshot.percent}%`]
      : []),
    ...warnings.flatMap(({ meaning, remedy }) => [
      `warning   ${plainText(meaning, 160)}`,
      `          ${plainText(remedy, 300)}`,
    ]),
    `jobs      ${status.openJobs} open`,
    `started   ${status.startedAt}`,
  ];
}

// Lists the peers that a node knows, and why some are not connected.

/** Maximum number of listed peers. */
const peerCountMax = 4_096;

export const nodePeers = defineCommand({
  name: 'node peers',
  summary: 'List the peers of a node, and why some are not connected.',
  examples: [['anwansi node peers', 'The node on this computer.']],
  options: nodeOptions,
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const ask = (page: PageOptions) => client.peers({ ...page, signal });
      const { data: peers } = await latestList(ask, peerCountMax);
      if (peers.length === 0)
        output.note('no peers: `anwansi node doctor` can help to find out why');
      output.result({ peers }, peerTable(peers));
    }),
});

function peerTable(peers: readonly Peer[]): string {
  const isClosed = peers.some(({ role }) => role !== undefined);
  const roleText = ({ role, key, servedBy = [] }: Peer): string => {
    const hosts = servedBy.map((id) => shortened(peers.find((one) => one.id === id)?.key ?? id));
    const words = [
      role,
      role !== 'guest' && key && shortened(key),
      hosts.length > 0 && `at ${hosts.join(', ')}`,
    ];
    return plainText(words.filter(Boolean).join(' '), 80);
  };
  return table([
    ['peer', ...(isClosed ? ['role'] : []), 'connected', 'score', 'address', 'why not'],
    ...peers.map(({ id, connected, score, addresses, reason }, at) => [
      plainText(id, 60),
      ...(isClosed ? [roleText(peers[at]!)] : []),
      connected ? 'yes' : 'no',
      score.toFixed(1),
      plainText(addresses[0] ?? '', 80),
      plainText(reason ?? '', 160),
    ]),
  ]);
}

export const nodeDuties = defineCommand({
  name: 'node duties',
  summary: 'List the work assigned to a validator and its outcomes, newest first.',
  examples: [
    ['anwansi node duties', 'The latest 20 on the local node.'],
    ['anwansi node duties --limit 500 --json', 'More of them, as JSON.'],
  ],
  options: {
    ...nodeOptions,
    limit: limitOption('Maximum number of assignments.', 10_000),
  },
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const { output, signal } = context;
      const { limit } = values;
      const { data } = await latestList((page) => client.duties({ ...page, signal }), limit + 1);
      const duties = data.slice(0, limit);
      const more = data.length > limit;
      if (more) output.note(`showing the latest ${duties.length}; use --limit for more`);
      const summary = await client.dutySummary({ signal });
      output.note(plainText(summary.text, 400));
      output.result({ duties, more, summary }, dutyTable(duties));
    }),
});

function dutyTable(duties: readonly DutyView[]): string {
  return table([
    ['job', 'lane', 'wave', 'drawn', 'closed', 'state', 'paid', 'why'],
    ...duties.map((duty) => [
      shortened(duty.job),
      String(duty.lane),
      String(duty.wave),
      String(duty.drawnHeight),
      String(duty.closedHeight ?? ''),
      duty.state,
      duty.paid,
      plainText(duty.why, 240),
    ]),
  ]);
}

export const nodeDoctor = defineCommand({
  name: 'node doctor',
  summary: 'Diagnose a node: problems, their consequences, and what to do.',
  examples: [
    ['anwansi node doctor', 'Clock, ports, peers and quorum of the node on this computer.'],
    ['anwansi node doctor --data-dir /var/lib/anwansi', 'Also its disk and the lock of its key.'],
  ],
  options: {
    ...nodeOptions,
    dataDir: {
      kind: 'path',
      placeholder: 'DIR',
      describe: 'Data directory of the node, or ANWANSI_DATA_DIR.',
    },
    p2pPort: {
      kind: 'integer',
      placeholder: 'PORT',
      describe: `Port for peers (default: from the running node or its ${defaultConfigFile}).`,
      min: 1,
      max: 65_535,
    },
    keyFile: {
      kind: 'path',
      placeholder: 'FILE',
      describe: 'Also check the balance of this account.',
    },
  },
  ignoresSaved: () => ['api'],
  run: async (context, values) => {
    const { output, environment } = context;
    const { diagnose } = await import('./doctor.ts');
    const directory = dataDirectory(context, values.dataDir);
    const client = await openClient(values, context);
    const { p2pPort: port = null } = values;
    const { keysIn } = await import('../account/keys.ts');
    const skip = ({ message }: Error): void => output.warn(`skipped the balance check: ${message}`);
    const keys = values.keyFile === undefined ? null : await keysIn(values.keyFile).catch(skip);
    const account = keys?.publicKey ?? null;
    const options = { directory, port, environment, account };
    const findings = await diagnose(client, options, context.signal);
    if (directory === null)
      output.note('skipped the disk and key lock checks, which need --data-dir');
    const failed = findings.some(({ state }) => state === 'failed');
    const lines = distinctFindings(findings).flatMap(findingLines);
    output.result({ api: client.url, healthy: !failed, findings }, lines.join('\n'));
    return failed ? exitCodes.network : exitCodes.done;
  },
});

/**
 * Some checks run both here (`clock`) and in the node (`node clock`). A passed check is left out if
 * the other one reports a problem, or says the same. Problems are never left out.
 */
function distinctFindings(findings: readonly Finding[]): readonly Finding[] {
  return findings.filter(
    ({ name, state }) =>
      !findings.some((other) =>
        state === 'ok'
          ? name === `node ${other.name}` || (other.name === `node ${name}` && other.state !== 'ok')
          : name === 'node quorum' && other.name === 'quorum' && other.state === state,
      ),
  );
}

const marks = { ok: 'ok  ', warning: 'WARN', failed: 'FAIL' } as const;

function findingLines(finding: Finding): readonly string[] {
  const { name, state, cause, consequence, remedy } = finding;
  const first = `${marks[state]}  ${plainText(name, 40)}: ${plainText(cause, 300)}`;
  if (state === 'ok') return [first];
  return [
    first,
    `      so    ${plainText(consequence, 300)}`,
    `      do    ${plainText(remedy, 300)}`,
  ];
}
