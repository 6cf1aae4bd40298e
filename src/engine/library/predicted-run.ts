/**
 * The status of a run as the calls of a transaction change it. It follows the rules of
 * models/events/runs/, without rows or events. transaction-workflows.fuzz.test.ts compares the two.
 */
import { stringifyNumberValues } from "../../base/number-text.ts";
import { acceptsCancel, isRunUnfinished } from "../../models/events/run-data/run-types.ts";
import type { RunStop } from "../../models/events/run-data/run-types.ts";
import { stopOfChildren } from "../../models/events/runs/run-children.ts";
import { tagsOfRun } from "../../models/events/runs/run-scheduling.ts";
import type { KnownRunStatus, RunStatus } from "../../models/events/runs/run-status.ts";
import { newRunRow, versionOfStartEvent } from "../../models/events/runs/start-run.ts";
import type { EventSelector } from "../events/events-api.ts";
import { hasReplaceOption } from "../events/publish-options.ts";
import type { QueuedRunCall } from "./queued-run-calls.ts";

type ChildMessage = Extract<QueuedRunCall, { stop: RunStop }>;

export class PredictedRun {
  /** It is undefined while the run does not exist. */
  status: KnownRunStatus | undefined;
  readonly sentToChildren: ChildMessage[] = [];
  readonly #id: string;
  /** Whether an event that has ended makes a publish a duplicate. A cancelled one does not. */
  readonly #isIdUsed: boolean;
  #position = 0;

  constructor(id: string, status: RunStatus) {
    this.#id = id;
    this.#isIdUsed = status?.state === "unknown";
    this.status = status?.state === "unknown" ? undefined : status;
  }

  apply(call: QueuedRunCall): void {
    this.#position = call.position;
    if (call.kind === "publish") this.#publish(call);
    else if (this.status !== undefined) this.status = this.#after(this.status, call);
    else if (call.kind === "start") {
      const row = { ...newRunRow(call.request, 0), key: call.request.key };
      this.status = { state: "running", historyId: 0, tags: tagsOfRun(row) };
    }
  }

  #after(run: KnownRunStatus, call: QueuedRunCall): KnownRunStatus | undefined {
    switch (call.kind) {
      case "start":
      case "publish":
        return run;
      case "signal":
        return { ...run, isEventOnly: false };
      case "cancel": {
        const keepsStop = call.undo && run.isRepairable === true;
        const stop = { state: "cancelled", skipsUndo: !call.undo } as const;
        return this.#cancelIfAccepted(run, keepsStop ? (run.stop ?? stop) : stop);
      }
      case "cancelChild":
        // A child that has ended has no link any more, through which a message could reach it.
        return isRunUnfinished(run) ? this.#cancelIfAccepted(run, call.stop) : run;
      case "disown":
        if (isRunUnfinished(run)) return this.#cancelIfAccepted(run, call.stop);
        if (run.state === "failed" && run.stop !== undefined) this.#cancelChildren(run.stop);
        return run;
      case "cancelEvent":
        return isRunUnfinished(run) && this.#isSelected(run, call.selector)
          ? this.#loseEvent(run)
          : run;
    }
  }

  #publish({ event, options }: QueuedRunCall & { kind: "publish" }): void {
    const { status } = this;
    const replaces = hasReplaceOption(options.replace);
    const tags = stringifyNumberValues(event.meta ?? {});
    if (status !== undefined) {
      if (replaces) this.status = { ...status, tags };
    } else if (!this.#isIdUsed || replaces || options.allowDuplicate === true) {
      if (versionOfStartEvent({ meta: tags }) !== undefined)
        this.status = { state: "running", historyId: 0, tags, isEventOnly: true };
    }
  }

  #isSelected({ tags }: KnownRunStatus, { prefix, meta }: EventSelector): boolean {
    if (prefix !== undefined) return this.#id.startsWith(prefix);
    return Object.entries(meta ?? {}).every(([tag, value]) => tags[tag] === String(value));
  }

  /** See eventOfRunEnded(). */
  #loseEvent(run: KnownRunStatus): KnownRunStatus | undefined {
    const { stop, isImported = false } = run;
    if (run.isEventOnly === true) return undefined;
    if (stop === undefined)
      return this.#cancel(run, { state: "cancelled", isResumable: !isImported }, false);
    return run.mustUndo === true && stop.skipsUndo !== true ? run : { ...run, state: stop.state };
  }

  #cancelIfAccepted(run: KnownRunStatus, stop: RunStop): KnownRunStatus {
    if (!acceptsCancel(run, stop.skipsUndo !== true)) return run;
    return this.#cancel(run, stop, run.isImported === true);
  }

  /** See cancelRun(). */
  #cancel(run: KnownRunStatus, stop: RunStop, hasDocument: boolean): KnownRunStatus {
    this.#cancelChildren(stop);
    const needsWorker = hasDocument || (run.mustUndo === true && stop.skipsUndo !== true);
    const state = needsWorker ? "running" : "cancelled";
    return { ...run, state, stop, isEventOnly: false, isRepairable: false };
  }

  #cancelChildren(stop: RunStop): void {
    const position = this.#position;
    this.sentToChildren.push({ kind: "cancelChild", position, stop: stopOfChildren(stop) });
  }
}
