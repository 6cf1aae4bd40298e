/** Reads how much memory this process may use, and how much it uses. */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { tryOrUndefined } from "../base/or-undefined.ts";
import { runtime } from "./runtime.ts";

/** The memory that the garbage collector manages, including garbage. */
export interface ManagedMemory {
  /** The resident pages of the JavaScript heap. */
  readonly heapBytes: number;
  /** The contents of buffers and typed arrays, which are outside of the heap. */
  readonly bufferBytes: number;
  /** The size of the heap at which V8 ends the process. */
  readonly heapBytesMax: number;
}

let limitBytes: number | undefined;

/** Returns the limit of the container (cgroup v1 or v2), or else the memory of the machine. */
export function systemMemoryBytes(): number {
  // Without a limit, constrainedMemory() returns 0 or more than the machine has.
  return (limitBytes ??= Math.min(totalmem(), process.constrainedMemory() || Infinity));
}

export function readManagedMemory(): ManagedMemory {
  const heap = getHeapStatistics();
  return {
    heapBytes: heap.total_physical_size,
    bufferBytes: heap.external_memory,
    heapBytesMax: heap.heap_size_limit,
  };
}

/** Returns a function that runs a full collection. Bun and Deno cannot change V8's flags later. */
export function garbageCollector(): (() => void) | undefined {
  if (runtime !== "node") return undefined;
  let collect: (() => void) | undefined;
  return () => (collect ??= exposeCollector())();
}

function exposeCollector(): () => void {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as () => void;
}

/** Returns the resident memory without pages of files, or undefined if the system is not Linux. */
export function readAnonymousBytes(pid: number | "self" = "self"): number | undefined {
  const kilobytes = /^RssAnon:\s+(\d+) kB/m.exec(readProcFile(`${pid}/status`))?.[1];
  return kilobytes === undefined ? undefined : Number(kilobytes) * 1024;
}

/** Returns the anonymous memory of this process's parent and of its other children. */
export function readSiblingBytes(): number {
  const { pid, ppid } = process;
  const children = readProcFile(`${ppid}/task/${ppid}/children`).match(/\d+/g) ?? [];
  const others = [ppid, ...children.map(Number)].filter((each) => each !== pid);
  return others.reduce((sum, each) => sum + (readAnonymousBytes(each) ?? 0), 0);
}

function readProcFile(path: string): string {
  return tryOrUndefined(() => readFileSync(`/proc/${path}`, "latin1")) ?? "";
}
