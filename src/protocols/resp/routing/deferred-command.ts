/**
 * Defers a command that changes events in a cross-shard transaction. The command is parsed in the
 * client's process, and its changes are sent to their shards at commit. There are four ways to
 * reply:
 *
 *   queue() replies immediately with QUEUED or DUPLICATE, for BEGIN
 *   queueUnchecked() replies immediately with QUEUED, for a script that ignores the reply
 *   atCommit() replies with the result of the commit, for EXEC
 *   foresee() replies immediately with the predicted result of the commit, for a script
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { globalNamespace } from "../../../engine/common/session-namespace.ts";
import { DuplicatePredictor } from "../../../engine/events/duplicate-prediction.ts";
import type { DuplicatePrediction } from "../../../engine/events/duplicate-prediction.ts";
import { hasReplaceOption } from "../../../engine/events/publish-options.ts";
import type { TransactionTopicChangeRouter } from "../../../sharding/topics/transactions/routed-changes.ts";
import { topicNameOfChange } from "../../../sharding/topics/transactions/topic-change.ts";
import type {
  PendingTopicChange,
  TopicChange,
} from "../../../sharding/topics/transactions/topic-change.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import {
  parseAckArguments,
  parseNackArguments,
  parsePostponeArguments,
} from "../commands/consumers.ts";
import type { DeliveryOutcomeRequest } from "../commands/consumers.ts";
import {
  parseCancelArguments,
  parsePublishArguments,
  parseRescheduleArguments,
  estimateEventBytes,
  writePublishReceipt,
} from "../commands/events.ts";
import { errorReplyText } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import type { RoutingContext } from "./routing-context.ts";
import { captureReply } from "./run-locally.ts";
import { runWorkerCommands, runWriteCommands } from "../workflows/workflow-command-names.ts";
import { parseRunCommand } from "../workflows/parse-run-command.ts";
import { writeRunReply } from "../workflows/write-commands.ts";

export class DeferredEventCommand {
  readonly #routingContext: RoutingContext;
  readonly #changes: TransactionTopicChangeRouter;
  readonly #own: readonly TopicChange[];
  readonly #bytes: number;

  /** Parses the command, and throws the same errors as its handler. */
  constructor(
    routingContext: RoutingContext,
    command: ParsedCommand,
    found = routingContext.found,
  ) {
    const { client, coordinator, shards } = (this.#routingContext = routingContext);
    if (coordinator.failure !== undefined) throw coordinator.failure;
    const parsed = parse(client, command);
    const { session, account } = client;
    const { id, name } = parsed[0]?.kind === "settle" ? globalNamespace : session.namespace;
    const isChecked = id !== globalNamespace.id && session.assumed === undefined;
    const about = { namespaceId: id, namespace: isChecked ? name : undefined };
    this.#own = parsed.map((change) => {
      const audited = "selector" in change && { actor: { name: account.name } };
      const isOnDelivery = change.kind === "settle" || runWorkerCommands.has(command.spec.name);
      const avoidsMeta = routingContext.changesTree && !isOnDelivery;
      return { ...change, ...about, ...audited, avoidsMeta };
    });
    this.#bytes = estimateEventBytes(command.args) / parsed.length;
    this.#changes = shards.topics.changesOf(coordinator, found);
  }

  async queue(reply: ReplyWriter): Promise<void> {
    const first = must(this.#own[0]);
    const checksDuplicate = first.kind === "publish" && !hasReplaceOption(first.options.replace);
    const isKnown = await (checksDuplicate &&
      this.#changes.isKnown(first.namespaceId, first.event));
    const expectation = this.#expect(first, isKnown);
    const expected = checksDuplicate ? expectation : undefined;
    for (const change of this.#own) this.#changes.add({ ...change, expected }, this.#bytes);
    if (expected === "known") reply.simple("DUPLICATE");
    else reply.queued();
  }

  queueUnchecked(reply: ReplyWriter): void {
    for (const change of this.#own) {
      this.#expect(change, false);
      this.#changes.add(change, this.#bytes);
    }
    reply.queued();
  }

  /** Adds the changes, and returns a function that builds the reply after the commit. */
  atCommit(): () => Buffer {
    const added = this.#add();
    const { server, version } = this.#routingContext.client;
    if (added !== undefined) added.wantsResult = true;
    return () => captureReply({ server, version }, (reply) => this.#write(reply, added)) as Buffer;
  }

  async predict(reply: ReplyWriter): Promise<void> {
    const added = this.#add();
    if (added !== undefined) await this.#changes.predictResults(added);
    this.#write(reply, added);
  }

  /**
   * Registers the topics of a command whose handler runs on the meta shard instead of being
   * deferred.
   */
  registerTopics(): void {
    for (const change of this.#own) this.#changes.mention({ ...change, avoidsMeta: false });
  }

  /**
   * Adds the changes, and returns the change that has a result. Acknowledgements have none: they
   * succeed, or the transaction fails.
   */
  #add(): PendingTopicChange | undefined {
    // Record the pending change, because a later script of the same EXEC may publish the same event
    // id.
    this.#expect(must(this.#own[0]), false);
    const added = this.#own.map((change) => {
      const mayFail = change.kind !== "settle" && change.kind !== "run";
      return this.#changes.add({ ...change, mayFail }, this.#bytes);
    });
    return added.find(({ change }) => change.kind !== "settle");
  }

  #expect(change: TopicChange, isKnown: boolean): DuplicatePrediction | undefined {
    const ids = DuplicatePredictor.of(this.#changes);
    const topic = `${change.namespaceId} ${topicNameOfChange(change)}`;
    if ("selector" in change) ids.changed({ ...change.selector, topic });
    return change.kind === "publish" ? ids.published(topic, change.event.id, isKnown) : undefined;
  }

  #write(reply: ReplyWriter, added: PendingTopicChange | undefined): void {
    if (added === undefined) return reply.integer(this.#own.length);
    const { change } = added;
    const results = [...added.results.values()];
    const { error, receipt } = must(results[0]);
    if (error) return reply.error(errorReplyText(new CronosError(error.code, error.message)));
    if (change.kind === "run") return writeRunReply(reply, must(results[0]?.reply));
    if (change.kind === "publish") {
      return writePublishReceipt(reply, must(receipt), hasReplaceOption(change.options.replace));
    }
    return reply.integer(results.reduce((sum, { count = 0 }) => sum + count, 0));
  }
}

function parse(client: RespClient, { spec, args }: ParsedCommand) {
  const settle = ({ ids, outcome }: DeliveryOutcomeRequest) => {
    return ids.map((deliveryId) => ({ kind: "settle", deliveryId, outcome }) as const);
  };
  if (runWriteCommands.has(spec.name)) {
    const command = parseRunCommand(client, { name: spec.name, args }, true);
    return [{ kind: "run", command } as const];
  }
  switch (spec.name) {
    case "EVENT.PUBLISH":
      return [parsePublishArguments(client, args)];
    case "EVENT.CANCEL":
      return [parseCancelArguments(args)];
    case "EVENT.RESCHEDULE":
      return [parseRescheduleArguments(client, args)];
    case "EVENT.ACK":
      return settle(parseAckArguments(args));
    case "EVENT.NACK":
      return settle(parseNackArguments(args));
    default:
      return settle(parsePostponeArguments(args, true));
  }
}
