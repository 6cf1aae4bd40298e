/** Checks starts, forks, signals and output against storage quotas. Other changes to runs pass. */
import type { Transaction } from "../../../shard/transaction.ts";
import type { RunCommand } from "../run-data/run-requests.ts";

interface Usage extends Record<"namespaceId" | "pending" | "bytes" | "runBytes", number> {
  readonly view: Transaction;
}

interface QuotaHook {
  readonly onStored: ((usage: Usage) => void) | undefined;
}

export class NewRunWorkQuota {
  readonly #hook: QuotaHook;
  /** The bytes of the running operation by namespace. Rows are measured only when it ends. */
  readonly #unmeasured = new Map<number, number>();

  constructor(hook: QuotaHook) {
    this.#hook = hook;
  }

  /** Throws LIMIT_EXCEEDED if the accepted command is new work that does not fit. */
  check(tx: Transaction, namespaceId: number, command: RunCommand): void {
    const { onStored } = this.#hook;
    const payloads = onStored && payloadsOfNewWork(command);
    if (payloads === undefined) return;
    const added = payloads.reduce((sum, text) => sum + Buffer.byteLength(text), 0);
    const runBytes = this.#add(namespaceId, added);
    const forget = (): void => void this.#add(namespaceId, -added);
    tx.onApplied(forget);
    tx.onUndone(forget);
    onStored?.({ view: tx, namespaceId, pending: 0, bytes: 0, runBytes });
  }

  #add(namespaceId: number, bytes: number): number {
    const sum = (this.#unmeasured.get(namespaceId) ?? 0) + bytes;
    if (sum > 0) this.#unmeasured.set(namespaceId, sum);
    else this.#unmeasured.delete(namespaceId);
    return sum;
  }
}

/** A fork is checked when its first event is published. */
function payloadsOfNewWork({ operation, request }: RunCommand): readonly string[] | undefined {
  if (operation === "startRun") return [request.input];
  if (operation === "signalRun") return [request.data];
  return operation === "writeOutput" ? request.chunks : undefined;
}
