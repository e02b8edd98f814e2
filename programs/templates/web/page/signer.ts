/** The user's key. It exists only in this browser's IndexedDB, and cannot be exported. */
import { createSigner, signerOf } from 'anwansi/client';

async function openDatabase(): Promise<IDBDatabase> {
  const opening = indexedDB.open('signer');
  opening.onupgradeneeded = () => opening.result.createObjectStore('keys');
  return new Promise((resolve, reject) => {
    opening.onsuccess = () => resolve(opening.result);
    opening.onerror = () => reject(opening.error);
  });
}

async function loadSigner() {
  const [database, fresh] = await Promise.all([openDatabase(), createSigner('p256')]);
  // One transaction reads and writes, so that two new tabs end up with the same key.
  const transaction = database.transaction('keys', 'readwrite', { durability: 'strict' });
  const store = transaction.objectStore('keys');
  const stored = store.get('user');
  stored.onsuccess = () => stored.result ?? store.add(fresh.keys, 'user');
  await new Promise((resolve, reject) => {
    transaction.oncomplete = resolve;
    transaction.onabort = () => reject(transaction.error);
  });
  database.close();
  return stored.result ? signerOf(stored.result) : fresh;
}

export const signer = await loadSigner();
