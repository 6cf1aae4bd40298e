/** Executes the statements on rules, and owns the runner that evaluates the rules. */
import type { CancelSignal } from "../../../base/cancellation.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Statement, StatementOf } from "../../../influxql/ast.ts";
import { checkTopicName } from "../../../models/events/topics/catalog.ts";
import { databaseNotFoundError } from "../../../models/series/catalog/series-error.ts";
import type { ResultSeries } from "../results/query-result.ts";
import { parseRuleFile } from "./parse-rule-file.ts";
import { createRulePacer } from "./rule-pacer.ts";
import { hashOf } from "./rule-rows.ts";
import { RuleRunner } from "./rule-runner.ts";
import type { RuleRunnerDependencies } from "./rule-runner.ts";
import { showAlerts, showRules } from "./show-rules.ts";

/** The maximum number of rules in all databases. An empty group counts as one rule. */
const RULES_MAX = 10_000;

const statementKinds = ["create rules", "drop rules", "show rules", "show alerts"] as const;

type RuleStatement = StatementOf<(typeof statementKinds)[number]>;

interface RuleStatementContext {
  /** The request's default database. */
  readonly database: string;
  readonly user: string | undefined;
  readonly signal: CancelSignal;
}

export function isRuleStatement(statement: Statement): statement is RuleStatement {
  return statementKinds.some((kind) => kind === statement.kind);
}

export class RuleService {
  readonly runner: RuleRunner;
  readonly #deps: RuleRunnerDependencies;

  constructor(deps: RuleRunnerDependencies) {
    this.#deps = deps;
    this.runner = new RuleRunner(deps);
  }

  async *execute(
    statement: RuleStatement,
    context: RuleStatementContext,
  ): AsyncGenerator<ResultSeries> {
    const { shard, clock, models } = this.#deps;
    const database = statement.database || context.database;
    if (database === "") throw new CronosError("INVALID_ARGUMENT", "database name required");
    const { id } = models.catalog.requireDatabase(database);
    if (statement.kind === "show rules" || statement.kind === "show alerts") {
      const pace = createRulePacer(clock, context.signal);
      const listing = { files: models.ruleFiles.list(id), shard, runner: this.runner, pace };
      yield* statement.kind === "show rules" ? showRules(listing) : showAlerts(listing);
      return;
    }
    if (statement.kind === "create rules") await this.#create(statement, id, context);
    else await shard.execute((tx) => models.ruleFiles.remove(tx, id, statement.name));
    this.runner.changed();
  }

  async #create(
    statement: StatementOf<"create rules">,
    databaseId: number,
    { user, signal }: RuleStatementContext,
  ): Promise<void> {
    const { shard, clock, models } = this.#deps;
    const { name, topic } = statement;
    this.#checkAllNodesUpgraded();
    if (topic !== "") checkTopicName(topic);
    const groups = await parseRuleFile(statement, createRulePacer(clock, signal));
    const content = { revision: hashOf([topic, user, groups]), topic, user, groups };
    await shard.execute((tx) => {
      if (models.catalog.databaseById(databaseId) === undefined)
        throw databaseNotFoundError(statement.database);
      if (models.ruleFiles.get(databaseId, name)?.revision === content.revision) return;
      models.ruleFiles.put(tx, { databaseId, name, content });
      const all = models.ruleFiles.list().flatMap((file) => file.content.groups);
      const count = all.reduce((sum, { rules }) => sum + (rules.length || 1), 0);
      if (count <= RULES_MAX) return;
      const text = `Cannot have ${count} rules: expected at most ${RULES_MAX} in all databases`;
      throw new CronosError("TOO_LARGE", text);
    });
  }

  /** An earlier release would silently stop evaluating the rules if it became the leader. */
  #checkAllNodesUpgraded(): void {
    const olderNode = this.#deps.events.capabilities.nodeWithout("alertRules");
    if (olderNode === undefined) return;
    const cause = `node ${olderNode} runs an earlier release. Try again when all nodes are upgraded`;
    throw new CronosError("OVERLOADED", `Cannot create rules yet: ${cause}`, {
      details: { olderNode },
    });
  }
}
