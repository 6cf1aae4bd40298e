/** Declares the subset of `process` that the shell uses, so that tests can replace it. */
import type { Readable, Writable } from "node:stream";

export interface Machine {
  readonly stdin: Readable & { readonly isTTY?: boolean; setRawMode?(isRaw: boolean): unknown };
  readonly stdout: Display;
  readonly stderr: Display;
  readonly env: Readonly<Record<string, string | undefined>>;
  on(signal: "SIGINT", listener: () => void): unknown;
  off(signal: "SIGINT", listener: () => void): unknown;
}

export interface Display extends Writable {
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
}
