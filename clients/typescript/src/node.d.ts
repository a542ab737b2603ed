// The parts of Node's API that the client uses, so that it builds with nothing but tsc. The package's own declarations
// do not refer to them.

declare module "node:http" {
  export interface Socket {
    readonly connecting: boolean;
    end(): void;
    unref(): void;
    once(event: "connect"|"secureConnect", listener: () => void): void;
  }
  export interface IncomingMessage extends AsyncIterable<Uint8Array> {
    readonly statusCode: number;
    readonly headers: Record<string, string|undefined>;
  }
  export interface ClientRequest {
    readonly socket: Socket|null;
    on(event: "socket", listener: (socket: Socket) => void): void;
    on(event: "response", listener: (response: IncomingMessage) => void): void;
    on(event: "error", listener: (error: Error) => void): void;
    end(body?: Uint8Array): void;
    destroy(): void;
  }
  export class Agent {
    constructor(options: {keepAlive: boolean, timeout: number, maxSockets?: number});
    destroy(): void;
  }
  export function request(
      url: URL, options: {method: string, path: string, headers: Record<string, string>, agent: Agent}): ClientRequest;
}

declare module "node:https" {
  export const Agent: typeof import("node:http").Agent;
  export const request: typeof import("node:http").request;
}

declare module "node:async_hooks" {
  export class AsyncLocalStorage<Store> {
    run<T>(store: Store, callback: () => T): T;
    getStore(): Store|undefined;
    disable(): void;
  }
}

declare module "node:buffer" {
  export const Buffer: BufferConstructor;
  interface BufferConstructor {
    from(text: string): Uint8Array;
    from(bytes: Uint8Array): {toString(encoding: "base64"): string};
    byteLength(text: string): number;
  }
}

declare module "node:child_process" {
  interface Options {
    env: Record<string, string|undefined>;
    signal: AbortSignal|undefined;
    timeout: number;
  }
  type Callback = (error: (Error&{code?: unknown})|null, stdout: string, stderr: string) => void;
  export function execFile(file: string, words: string[], options: Options, callback: Callback): void;
}

declare module "node:crypto" {
  interface Hash {
    update(text: string): Hash;
    digest(encoding: "hex"): string;
  }
  export function createHash(algorithm: "sha256"): Hash;
  export function randomUUID(): string;
}

declare module "node:fs" {
  export function realpathSync(path: string): string;
}

declare module "node:fs/promises" {
  export interface FileHandle {
    writeFile(text: string): Promise<void>;
    stat(options: {bigint: true}): Promise<{dev: bigint, ino: bigint}>;
    datasync(): Promise<void>;
    sync(): Promise<void>;
    close(): Promise<void>;
  }
  export interface Entry {
    readonly name: string;
    isDirectory(): boolean;
    isFile(): boolean;
  }
  export const constants: {O_NONBLOCK: number};
  export function copyFile(from: string, to: string): Promise<void>;
  export function mkdir(path: string, options: {recursive: true, mode: number}): Promise<string|undefined>;
  export function open(path: string, flags: string|number, mode?: number): Promise<FileHandle>;
  export function readdir(path: string, options: {withFileTypes: true}): Promise<Entry[]>;
  export function realpath(path: string): Promise<string>;
  export function rename(from: string, to: string): Promise<void>;
  export function rmdir(path: string): Promise<void>;
  export function stat(path: string, options: {bigint: true}): Promise<{ino: bigint}>;
  export function unlink(path: string): Promise<void>;
  export function readFile(path: string, encoding: "utf8"): Promise<string>;
}

declare module "node:module" {
  export function createRequire(from: string): (name: string) => unknown;
}

declare module "node:net" {
  interface Server {
    on(event: "error", listener: (error: Error) => void): void;
    listen(options: {path: string, exclusive: boolean}, onListening: () => void): void;
    unref(): void;
    close(): void;
  }
  interface Socket {
    destroy(): void;
  }
  export function createServer(onConnection: (socket: Socket) => void): Server;
}

declare module "node:path" {
  export const sep: string;
  export function basename(path: string): string;
  export function dirname(path: string): string;
  export function join(...parts: string[]): string;
  export function resolve(path: string): string;
}

declare module "node:process" {
  export interface Process {
    readonly platform: string;
    readonly env: Record<string, string|undefined>;
    on(event: "beforeExit"|"exit"|"uncaughtExceptionMonitor", listener: (value: unknown) => void): Process;
    off: Process["on"];
  }
}

declare module "node:stream" {
  export function pipeline<T>(source: AsyncIterable<Uint8Array>, transform: T, done: () => void): T;
}

declare module "node:timers/promises" {
  export function setImmediate(): Promise<void>;
}

declare module "node:worker_threads" {
  interface Port {
    on<T>(event: "message"|"error", listener: (value: T) => void): void;
    postMessage(message: unknown): void;
  }
  export interface Worker extends Port {
    terminate(): Promise<number>;
    unref(): void;
  }
  export const Worker: new (file: URL, options: {workerData: unknown, execArgv: string[]}) => Worker;
  export const parentPort: Port;
  export const workerData: unknown;
}

declare module "node:zlib" {
  export function createUnzip(): AsyncIterable<Uint8Array>;
}
