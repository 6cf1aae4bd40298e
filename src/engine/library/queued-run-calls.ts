/** Finds the calls of an async transaction that may change the status of a run. */
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import type {
  RunAddress,
  RunCommand,
  SignalRunRequest,
  StartRunRequest,
} from "../../models/events/run-data/run-requests.ts";
import type { RunStop } from "../../models/events/run-data/run-types.ts";
import type { EventSelector } from "../events/events-api.ts";
import { isWorkflowTopic } from "../operations/run-operations.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";

export type QueuedRunCall = { readonly position: number } & (
  | { readonly kind: "start"; readonly request: StartRunRequest }
  | { readonly kind: "signal" }
  | { readonly kind: "cancel"; readonly undo: boolean }
  | { readonly kind: "cancelEvent"; readonly selector: EventSelector }
  | Extract<DeferredEventOperation, { kind: "publish" }>
  /** The messages of a parent to a child that it waits for, and to one that has failed. */
  | { readonly kind: "cancelChild" | "disown"; readonly stop: RunStop }
);

interface TopicCalls {
  readonly byId: Map<string, QueuedRunCall[]>;
  /** The cancels by prefix or tags. */
  readonly selecting: QueuedRunCall[];
  readonly signalIds: Set<string>;
}

export class QueuedRunCalls {
  /** Most transactions ask for no reply, so operations are indexed only on demand. */
  readonly #unindexed: DeferredEventOperation[] = [];
  readonly #topics = new Map<string, TopicCalls>();
  #position = 0;
  #hasCancels = false;

  add(operation: DeferredEventOperation): void {
    if (operation.kind === "batch") {
      const { children, join } = operation.batch;
      for (const events of [children, [join]]) {
        for (const event of events)
          if (isWorkflowTopic(event.topic)) this.add({ kind: "publish", event, options: {} });
      }
    } else if (operation.kind !== "publish" || isWorkflowTopic(operation.event.topic))
      this.#unindexed.push(operation);
  }

  /** Whether any call may cancel a run, and with it its descendants. */
  get hasCancels(): boolean {
    this.#index();
    return this.#hasCancels;
  }

  on({ topic, id }: RunAddress): QueuedRunCall[] {
    this.#index();
    const calls = this.#topics.get(topic);
    return calls === undefined ? [] : [...(calls.byId.get(id) ?? []), ...calls.selecting];
  }

  /** Whether the run accepts an earlier signal with the same id. */
  hasSignal({ topic, id, signalId }: SignalRunRequest): boolean {
    this.#index();
    return this.#topics.get(topic)?.signalIds.has(JSON.stringify([id, signalId])) === true;
  }

  #index(): void {
    for (const operation of this.#unindexed.splice(0)) {
      if (operation.kind === "run") this.#addCommand(operation.command);
      else if (operation.kind === "cancel") this.#addCancel(operation.selector);
      else if (operation.kind === "publish") {
        const { topic, id } = operation.event;
        const call = { ...operation, position: this.#position++ };
        pushToMapList(this.#callsOn(topic).byId, String(id), call);
      }
    }
  }

  #addCommand({ operation, request, expected, seenStatus }: RunCommand): void {
    if (expected === false || seenStatus !== undefined) return;
    const position = this.#position++;
    const { byId, signalIds } = this.#callsOn(request.topic);
    if (operation === "startRun")
      pushToMapList(byId, request.id, { kind: "start", position, request });
    else if (operation === "cancelRun") {
      this.#hasCancels = true;
      pushToMapList(byId, request.id, { kind: "cancel", position, undo: request.undo !== false });
    } else if (operation === "signalRun") {
      const { id, signalId } = request;
      if (signalId !== undefined) signalIds.add(JSON.stringify([id, signalId]));
      // Further signals change no status, and thousands may go to one run.
      if (byId.get(id)?.at(-1)?.kind !== "signal")
        pushToMapList(byId, id, { kind: "signal", position });
    }
  }

  #addCancel(selector: EventSelector): void {
    if (!isWorkflowTopic(selector.topic)) return;
    this.#hasCancels = true;
    const { byId, selecting } = this.#callsOn(selector.topic);
    const call = { kind: "cancelEvent", position: this.#position++, selector } as const;
    if (selector.ids === undefined) selecting.push(call);
    for (const id of new Set(selector.ids)) pushToMapList(byId, id, call);
  }

  #callsOn(topic: string): TopicCalls {
    return getOrCreate(this.#topics, topic, () => {
      return { byId: new Map(), selecting: [], signalIds: new Set() };
    });
  }
}
