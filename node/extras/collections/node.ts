/** Entry point of `anwansi/replicate/node`: the peer features that are available in Node but not in a page. */
export { type FolderEvent, type FolderOptions, files, syncFolder } from './folder/folder.ts';
export {
  type FileHistory,
  folderHistory,
  restoreFiles,
  type StoredVersion,
} from './folder/history.ts';
export { folderStore } from './folder-store.ts';
export { openNodePeer } from './node-peer.ts';
export { nodeStreams, type PeerServer, type PeerServerOptions, servePeer } from './server.ts';
