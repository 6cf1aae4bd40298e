/** The virtual address space of this process, as far as the system reports it. */
import { readFileSync } from "node:fs";
import { tryOrUndefined } from "../base/or-undefined.ts";

export interface AddressSpaceUsage {
  /** The size of the address space in bytes, or Infinity if it is unknown. */
  readonly limit: number;
  /** Whether `ulimit -v` sets the limit, rather than the processor and the kernel. */
  readonly isAdjustable: boolean;
  readonly used: number;
}

/** The contents of these files in /proc/PID. A missing file is an empty string. */
export interface ProcFileContents {
  readonly limits: string;
  readonly status: string;
  readonly stat: string;
}

export function readAddressSpace(): AddressSpaceUsage {
  return parseAddressSpace({ limits: read("limits"), status: read("status"), stat: read("stat") });
}

export function parseAddressSpace({ limits, status, stat }: ProcFileContents): AddressSpaceUsage {
  const allowed = Number(/^Max address space +(\d+)/m.exec(limits)?.[1] ?? Infinity);
  // Field 28 is the address of the stack, which is at the top: near 2^39 on a Raspberry Pi.
  const top = Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[25]) || Infinity;
  const usedKB = /^VmSize:\s+(\d+) kB/m.exec(status)?.[1];
  const used = Number(usedKB ?? 0) * 1024;
  return { limit: Math.min(allowed, top), isAdjustable: allowed < top, used };
}

function read(name: keyof ProcFileContents): string {
  return tryOrUndefined(() => readFileSync(`/proc/self/${name}`, "latin1")) ?? "";
}
