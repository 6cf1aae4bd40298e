/**
 * Checks starts, forks, signals and output against storage quotas. Other changes to runs pass.
 * Output belongs to work that was accepted, so a quota rejects it only at a ceiling.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import { EVENT_ID_CHARACTERS_MAX } from "../messages/event-error.ts";
import type { RunCommand, WriteOutputRequest } from "../run-data/run-requests.ts";

/** An upper bound of a chunk row's size without the texts of its request. */
const CHUNK_ROW_BYTES = 100;

interface Usage extends Record<"namespaceId" | "pending" | "bytes" | "runBytes", number> {
  readonly view: Transaction;
  readonly outputBytes: number;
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
    const added = onStored && bytesOfNewWork(command);
    if (added === undefined) return;
    const outputBytes = command.operation === "writeOutput" ? added : 0;
    this.#checkBytes(tx, namespaceId, { added, outputBytes });
  }

  /** Works like check() for many starts and signals. */
  checkAll(tx: Transaction, namespaceId: number, commands: readonly RunCommand[]): void {
    if (this.#hook.onStored === undefined || commands.length === 0) return;
    const added = commands.reduce((sum, command) => sum + (bytesOfNewWork(command) ?? 0), 0);
    this.#checkBytes(tx, namespaceId, { added, outputBytes: 0 });
  }

  #checkBytes(
    tx: Transaction,
    namespaceId: number,
    { added, outputBytes }: Record<"added" | "outputBytes", number>,
  ): void {
    const { onStored } = this.#hook;
    const runBytes = this.#add(namespaceId, added);
    const forget = (): void => void this.#add(namespaceId, -added);
    tx.onApplied(forget);
    tx.onUndone(forget, () => this.#add(namespaceId, added));
    onStored?.({ view: tx, namespaceId, pending: 0, bytes: 0, runBytes, outputBytes });
  }

  #add(namespaceId: number, bytes: number): number {
    const sum = (this.#unmeasured.get(namespaceId) ?? 0) + bytes;
    if (sum > 0) this.#unmeasured.set(namespaceId, sum);
    else this.#unmeasured.delete(namespaceId);
    return sum;
  }
}

/** A fork is checked when its first event is published. */
function bytesOfNewWork({ operation, request }: RunCommand): number | undefined {
  if (operation === "startRun") return Buffer.byteLength(request.input);
  if (operation === "signalRun") return Buffer.byteLength(request.data);
  return operation === "writeOutput" ? bytesOfOutput(request) : undefined;
}

/**
 * Includes the rows' overhead and the writer's row. Bytes that are left out would count as regular
 * usage, and so raise the ceiling with each chunk.
 */
function bytesOfOutput({ id, step, stream, writer, chunks }: WriteOutputRequest): number {
  const idBytes = id === undefined ? EVENT_ID_CHARACTERS_MAX : 0;
  const rowBytes = CHUNK_ROW_BYTES + idBytes + jsonBytes([id, step, stream]);
  return (chunks.length + 1) * rowBytes + jsonBytes([writer, chunks]);
}

function jsonBytes(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}
