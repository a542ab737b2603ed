import {FORMAT_VERSION, newerVersion} from "./format.js";

export const NAME_PREFIX = "moaiflow-copy:";
const TABLES = ["owner", "logs", "records", "damaged"] as const;

export type Tables = Record<typeof TABLES[number], IDBObjectStore>;

export function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

export class DatabaseMissing extends Error {}

/** The IndexedDB database of one store. It connects again after an error, because a browser can close a connection. */
export class Database {
  readonly name: string;
  readonly label: string;
  private connection: Promise<IDBDatabase>|undefined;

  constructor(store: string, private readonly ifMissing: "create"|"fail" = "create") {
    this.name = NAME_PREFIX + store;
    this.label = `the store "${store}"`;
  }

  /** Resolves once the transaction is on disk. `body` may await only its own requests. */
  async transact<T>(body: (tables: Tables) => Promise<T>): Promise<T> {
    try {
      this.connection ??= this.connect();
      const transaction = (await this.connection).transaction([...TABLES], "readwrite", {durability: "strict"});
      const tables = Object.fromEntries(TABLES.map(name => [name, transaction.objectStore(name)])) as Tables;
      const committed = new Promise((resolve, reject) => {
        transaction.oncomplete = resolve;
        transaction.onabort = () => reject(transaction.error ?? new Error("the browser has aborted the transaction"));
      });
      const result = body(tables).catch((error: unknown) => {
        if (!transaction.error) transaction.abort();
        throw error;
      });
      return (await Promise.all([result, committed]))[0];
    } catch (error) {
      this.close();
      throw error;
    }
  }

  close(): void {
    this.connection?.then(connection => connection.close(), () => {});
    this.connection = undefined;
  }

  private async connect(): Promise<IDBDatabase> {
    const request = indexedDB.open(this.name, FORMAT_VERSION);
    let missing: DatabaseMissing|undefined;
    request.onupgradeneeded = () => {
      if (this.ifMissing === "create") return TABLES.forEach(name => request.result.createObjectStore(name));
      missing = new DatabaseMissing(`${this.label} does not exist`);
      request.transaction?.abort();
    };
    const connection = await resultOf(request).catch((error: Error) => {
      throw error.name === "VersionError" ? newerVersion(this.label) : missing ?? error;
    });
    connection.onversionchange = () => this.close();
    return connection;
  }
}
