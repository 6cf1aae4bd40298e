/**
 * Keeps a read from overtaking a write of its key that waits for this shard's storage. On a single
 * shard the client's gate does that (engine/common/call-gate.ts), but the gate of a routed call is in
 * another process. The client is unknown here, so the routed reads of other clients wait too.
 */
import type { Key } from "../../base/key.ts";
import type { Shard } from "../../shard/shard.ts";
import type { CommandKeyUsage } from "./command-admission.ts";

interface RoutedCall extends Pick<CommandKeyUsage, "keys" | "entries"> {
  readonly namespace: string;
}

export class WaitingWrites {
  readonly #shard: Pick<Shard, "lastStorageWait">;
  /** The wait of the latest write, by namespace and key. Writes continue in order. */
  readonly #waits = new Map<string, Promise<void>>();

  constructor(shard: Pick<Shard, "lastStorageWait">) {
    this.#shard = shard;
  }

  /**
   * Notes a write that continues after `room`. A wait for a transaction is not noted, because the
   * transaction's function may be waiting for the read.
   */
  add(write: RoutedCall, room: Promise<void> | undefined): void {
    if (room === undefined || room !== this.#shard.lastStorageWait) return;
    const names = namesOf(write);
    for (const name of names) this.#waits.set(name, room);
    const forget = (): void => {
      for (const name of names) if (this.#waits.get(name) === room) this.#waits.delete(name);
    };
    room.then(forget, forget);
  }

  /**
   * Returns the promise that a read of one key must await. It is the write's own, so the read
   * continues between that write and the next.
   */
  before(read: RoutedCall): Promise<void> | undefined {
    if (this.#waits.size === 0) return undefined;
    const [name, ...others] = namesOf(read);
    return name === undefined || others.length > 0 ? undefined : this.#waits.get(name);
  }
}

function namesOf({ namespace, keys = [], entries }: RoutedCall): string[] {
  const used: readonly Key[] = typeof entries === "object" ? entries : keys;
  return used.map((key) => `${namespace} ${key}`);
}
