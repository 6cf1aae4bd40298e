/** Implements RunsApi for the topics of one namespace on this shard. */
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { OutputPage, RunReads } from "../../models/events/runs/run-reader.ts";
import { isLargeSave } from "../../models/events/runs/drafted-steps.ts";
import type {
  RunCommand,
  RunReply,
  RunWrites,
  SaveRunReply,
  SaveRunRequest,
} from "../../models/events/run-data/run-requests.ts";
import { awaitOutput, hasOutputOrEnded } from "./await-result.ts";
import { checkRunRequest } from "./run-request-shapes.ts";
import { withCallerTrace } from "./run-trace.ts";
import type { RunsApi } from "./runs-api.ts";
import type { SharedEventServices } from "./shared-event-services.ts";
import { CronosError } from "../../base/errors.ts";
import { formatRunLabel } from "../../models/events/runs/run-errors.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { WorkflowRuns } from "../../models/events/runs/workflow-runs.ts";
import { must } from "../../base/assert.ts";
import { aheadOfDueWork } from "./timely-changes.ts";
import type { EventCall } from "./timely-changes.ts";

type RequestOf<Name extends keyof RunsApi> = Parameters<RunsApi[Name]>[0];

export class RunsService implements RunsApi {
  readonly #parts: SharedEventServices;
  readonly #namespaceId: () => number;

  /** `namespaceId` throws once the database is closed or the namespace is removed. */
  constructor(parts: SharedEventServices, namespaceId: () => number) {
    this.#parts = parts;
    this.#namespaceId = namespaceId;
  }

  #timely<T>(call: EventCall, result: Promise<T>): Promise<T> {
    const { model } = this.#parts.options;
    return aheadOfDueWork({ model, namespaceId: this.#namespaceId }, call, result);
  }

  startRun(request: RequestOf<"startRun">) {
    return this.#write("startRun", request);
  }

  signalRun(request: RequestOf<"signalRun">) {
    return this.#timely(["signalRun", request], this.#write("signalRun", request));
  }

  cancelRun(request: RequestOf<"cancelRun">) {
    return this.#timely(["cancelRun", request], this.#write("cancelRun", request));
  }

  retryRun(request: RequestOf<"retryRun">) {
    return this.#write("retryRun", request);
  }

  forkRun(request: RequestOf<"forkRun">) {
    return this.#write("forkRun", request);
  }

  importRun(request: RequestOf<"importRun">) {
    return this.#write("importRun", request);
  }

  deployWorkflow(request: RequestOf<"deployWorkflow">) {
    return this.#write("deployWorkflow", request);
  }

  claimRun(request: RequestOf<"claimRun">) {
    return this.#write("claimRun", request);
  }

  saveRun(request: RequestOf<"saveRun">) {
    return isLargeSave(request) ? this.#saveInSlices(request) : this.#write("saveRun", request);
  }

  async #saveInSlices(request: SaveRunRequest): Promise<SaveRunReply> {
    checkRunRequest("saveRun", request);
    const { shard, model } = this.#parts.options;
    const command = withCallerTrace({ operation: "saveRun", request });
    const drafted = await model.runs.draftSteps(this.#namespaceId(), request);
    try {
      return (await shard.execute((tx) => {
        return this.#apply(tx, { ...command, draftedSteps: drafted });
      })) as SaveRunReply;
    } finally {
      drafted?.draft.release();
    }
  }

  writeOutput(request: RequestOf<"writeOutput">) {
    return this.#write("writeOutput", request);
  }

  getRun(request: RequestOf<"getRun">) {
    return this.#read("getRun", request, (reader) => reader.getRun(request));
  }

  /** A commit verifies the status, so the reply does not wait for the disk. */
  async getRunStatus(request: RequestOf<"getRunStatus">) {
    checkRunRequest("getRunStatus", request);
    const publishing = this.#whenPublished(request.topic);
    if (publishing !== undefined) await publishing;
    return this.#reader(request.topic).getRunStatus(request);
  }

  listRunSteps(request: RequestOf<"listRunSteps">) {
    return this.#read("listRunSteps", request, (reader) => reader.listRunSteps(request));
  }

  listRunSignals(request: RequestOf<"listRunSignals">) {
    return this.#read("listRunSignals", request, (reader) => reader.listRunSignals(request));
  }

  listRuns(request: RequestOf<"listRuns">) {
    return this.#read("listRuns", request, (reader) => reader.listRuns(request));
  }

  countRuns(request: RequestOf<"countRuns">) {
    return this.#read("countRuns", request, (reader) => reader.countRuns(request));
  }

  async readOutput(
    ...[request, options = {}]: Parameters<RunsApi["readOutput"]>
  ): Promise<OutputPage> {
    checkRunRequest("readOutput", request);
    const { shard, model, clock } = this.#parts.options;
    const read = () => this.#reader(request.topic).readOutput(request);
    return awaitOutput(clock, options, async (waitMs) => {
      let page = read();
      if (waitMs > 0 && !hasOutputOrEnded(page)) {
        const topic = model.catalog.get(topicRef(this.#namespaceId(), request.topic));
        const { place } = must(model.results.find(shard.tip, topic, request.id));
        await this.#parts.results.changeOf(place, waitMs, options.signal);
        page = read();
      }
      await shard.tipDurable();
      return page;
    });
  }

  async #write<Name extends keyof RunWrites>(
    operation: Name,
    request: RequestOf<Name>,
  ): Promise<ReturnType<RunWrites[Name]>> {
    checkRunRequest(operation, request);
    const { shard } = this.#parts.options;
    // The compiler cannot relate the request and the reply to a generic operation name.
    const command = withCallerTrace({ operation, request } as RunCommand);
    const signalled = command.operation === "saveRun" && this.#delayedSignal(command.request);
    if (signalled) await signalled;
    const reply = await shard.execute(
      (tx) => this.#apply(tx, command),
      "deliveryId" in request ? "due" : "request",
    );
    return reply as ReturnType<RunWrites[Name]>;
  }

  /** A wait does not end before a delayed signal, so its worker would keep asking. */
  #delayedSignal({ topic, id, waits = [] }: SaveRunRequest): Promise<void> | undefined {
    if (id === undefined || waits.length === 0) return undefined;
    const { catalog } = this.#parts.options.model;
    return catalog.find(topicRef(this.#namespaceId(), topic))?.delayedChanges?.signalTo(id)?.ended;
  }

  #apply(tx: Transaction, command: Parameters<WorkflowRuns["apply"]>[2]): RunReply {
    const { runs, catalog, sliced } = this.#parts.options.model;
    const { request } = command;
    const namespaceId = this.#namespaceId();
    const ref = topicRef(namespaceId, request.topic);
    // A worker's calls wait before they run, because one may depend on an earlier one that waits.
    if ("deliveryId" in request && catalog.find(ref)?.isHeld === true) sliced.refuse();
    if ("unlessDocument" in request && request.unlessDocument === true)
      this.#refuseDocument(tx, command);
    const reply = runs.apply(tx, namespaceId, command);
    if ("deliveryId" in request) runs.reserved.respect(tx, ref);
    return reply;
  }

  /** A run that has rows needs no document, except that a retry reopens its mirror. */
  #refuseDocument(tx: Transaction, { operation, request }: RunCommand): void {
    const { mayHaveRunDocument } = this.#parts.options;
    const { topic } = request;
    for (const id of [must(request.id), ...("newId" in request ? [request.newId] : [])]) {
      if (mayHaveRunDocument?.(tx, this.#namespaceId(), { topic, id }) !== true) continue;
      const status = this.#reader(topic).getRunStatus({ topic, id });
      const hasRows = status !== undefined && status.state !== "unknown" && !status.isEventOnly;
      if (hasRows && operation !== "retryRun") continue;
      const text = `${formatRunLabel({ topic, id })} may be a document of release 0.2.0`;
      throw new CronosError("EXPECTATION_FAILED", text);
    }
  }

  async #read<Reply>(
    operation: keyof RunReads,
    request: { readonly topic: string },
    read: (reader: RunReads) => Reply,
  ): Promise<Reply> {
    checkRunRequest(operation, request);
    const publishing = this.#whenPublished(request.topic);
    if (publishing !== undefined) await publishing;
    const reply = read(this.#reader(request.topic));
    await this.#parts.options.shard.tipDurable();
    return reply;
  }

  #whenPublished(topic: string): Promise<void> | undefined {
    const { backlog } = this.#parts.options.model.largeBatches;
    return backlog.whenPublished(topicRef(this.#namespaceId(), topic));
  }

  #reader(topic: string): RunReads {
    const { shard, model } = this.#parts.options;
    const ref = topicRef(this.#namespaceId(), topic);
    return model.runs.reader(shard.tip, ref);
  }
}
