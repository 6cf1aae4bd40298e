/** Calls that start or signal runs. They share one draft, whatever their workflows. */
import type { Steps } from "../../base/steps.ts";
import type {
  DraftedRunCommands,
  StartOrSignal,
} from "../../models/events/runs/drafted-commands.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { Drafted } from "../../shard/write-draft.ts";
import { checkRunCommand } from "../events/run-request-shapes.ts";
import { CallGroup } from "./call-group.ts";

/** Fewer calls are applied within about 15 ms, or 50 ms if they all wake a run. */
const DRAFTED_CALLS_MIN = 100;

export class StartSignalGroup extends CallGroup {
  mayDraft = true;
  /** The draft needs this to foresee the id of a new workflow's topic. */
  earlierNewTopics = 0;
  #drafted: Drafted<DraftedRunCommands> | undefined;

  get isNeeded(): boolean {
    return this.mayDraft && this.calls.length >= DRAFTED_CALLS_MIN;
  }

  async prepare(): Promise<void> {
    for (const name of this.topics.keys()) await this.publishBacklog(name);
    const { runs } = this.deps.model;
    this.#drafted = await runs.draftCommands(
      this.first.namespaceId,
      () => this.#commands(),
      this.earlierNewTopics,
    );
  }

  release(): void {
    this.#drafted?.draft.release();
    this.#drafted = undefined;
  }

  protected override get mayApply(): boolean {
    return this.#drafted !== undefined;
  }

  protected *applyTogether(tx: Transaction): Steps<boolean> {
    return this.#drafted !== undefined && (yield* this.#drafted.result.apply(tx));
  }

  *#commands(): Generator<StartOrSignal> {
    for (const { operation } of this.calls) {
      const { command } = operation as { readonly command: StartOrSignal };
      checkRunCommand(command);
      yield command;
    }
  }
}
