/** How a query is answered, as MongoDB's explain says it. */
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import type { AccessPath } from "../../models/documents/plan/access-path.ts";
import type { Plan } from "../../models/documents/plan/choose-plan.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Session } from "../sessions/session.ts";
import { compileAggregate, onlyCounts } from "./aggregate-documents.ts";
import type { ExplainRequest, Explanation, MaybePromise } from "./documents-api.ts";
import { compileRead } from "./read-documents.ts";
import type { ReadParts } from "./read-documents.ts";
import { Selection } from "./selection.ts";
import { StepReader } from "./step-reader.ts";

export function explain(
  parts: ReadParts,
  session: Session,
  request: ExplainRequest,
): MaybePromise<Explanation> {
  // So that it has counts of its own.
  const query = queryOf({ ...parts, use: undefined }, session, request);
  const { selection, isCount } = query;
  const plans = (isCount ? countPlans : findPlans)(query, session.view());
  if (request.isRun !== true) return plans;
  const { clock } = parts;
  const began = clock.monotonic();
  let documentsReturned = 0;
  const open = (view: ReadView) => (isCount ? selection.matches(view) : selection.documents(view));
  const reader = new StepReader<Buffer>({ ...parts, session, open });
  const reading = reader.read({
    take: () => {
      documentsReturned++;
      return "more";
    },
    clear: () => (documentsReturned = 0),
  });
  const result = (): Explanation => ({
    ...plans,
    keysExamined: selection.counts.keys,
    documentsExamined: selection.counts.documents,
    documentsReturned,
    durationMs: clock.monotonic() - began,
  });
  return reading === undefined ? result() : reading.then(result);
}

interface Query {
  readonly selection: Selection;
  readonly asked: {
    readonly sort?: BsonDocument | undefined;
    readonly skip?: number | undefined;
    readonly limit?: number | undefined;
  };
  readonly isCount: boolean;
}

function queryOf(parts: ReadParts, session: Session, request: ExplainRequest): Query {
  if (!("pipeline" in request)) {
    const { selection } = compileRead(parts, session, request);
    return { selection, asked: request, isCount: request.isCount === true };
  }
  const { bucket, context, pipeline } = compileAggregate(parts, session, request);
  const start = pipeline.start.kind === "documents" ? pipeline.start : {};
  const selection = new Selection(bucket, { ...start, hint: request.hint }, context);
  return { selection, asked: start, isCount: onlyCounts(pipeline) };
}

function findPlans({ selection, asked }: Query, view: ReadView): Explanation {
  const plan = selection.plan(view);
  let winningPlan = readStages(plan);
  if (asked.sort !== undefined && selection.order !== undefined && plan?.isSorted === false) {
    winningPlan = stage("SORT", { sortPattern: asked.sort, inputStage: winningPlan });
  }
  if (asked.skip) winningPlan = stage("SKIP", { skipAmount: asked.skip, inputStage: winningPlan });
  if (asked.limit) {
    winningPlan = stage("LIMIT", { limitAmount: asked.limit, inputStage: winningPlan });
  }
  return { winningPlan, rejectedPlans: rejectedStages(plan) };
}

function countPlans({ selection }: Query, view: ReadView): Explanation {
  const count = selection.countPlan(view);
  if (count.kind === "figures") {
    return { winningPlan: stage("RECORD_STORE_FAST_COUNT"), rejectedPlans: [] };
  }
  const inputStage = count.kind === "index"
    ? stage("COUNT_SCAN", indexFields(count.path))
    : readStages(count.plan);
  return { winningPlan: stage("COUNT", { inputStage }), rejectedPlans: rejectedStages(count.plan) };
}

function readStages(plan: Plan | undefined): BsonDocument {
  if (plan === undefined) return stage("EOF");
  const { read } = plan;
  if (read.kind === "document") return stage("IDHACK", { indexName: "_id_" });
  if (read.kind === "path") return pathStages(read.path);
  if (read.kind === "union") return stage("OR", { inputStages: read.paths.map(pathStages) });
  const inputStages = read.paths.map((path) => pathStages(path).get("inputStage") ?? null);
  return stage("FETCH", { inputStage: stage("AND_HASH", { inputStages }) });
}

function rejectedStages(plan: Plan | undefined): BsonArray {
  return plan?.rejected.map(pathStages) ?? [];
}

function stage(name: string, fields: Readonly<Record<string, BsonValue>> = {}): BsonDocument {
  return new Map<string, BsonValue>([["stage", name], ...Object.entries(fields)]);
}

function pathStages(path: AccessPath): BsonDocument {
  const direction = path.order === "reverse" ? "backward" : "forward";
  if (path.rules === undefined && path.boundFields === 0) return stage("COLLSCAN", { direction });
  return stage("FETCH", { inputStage: stage("IXSCAN", { ...indexFields(path), direction }) });
}

function indexFields({ rules, hasDoubles }: AccessPath): Readonly<Record<string, BsonValue>> {
  if (rules === undefined) {
    return { keyPattern: new Map([["_id", 1]]), indexName: "_id_", isMultiKey: false };
  }
  const { key: keyPattern, name: indexName, isUnique, isSparse, partialFilter } = rules.index;
  const isPartial = partialFilter !== undefined;
  return { keyPattern, indexName, isMultiKey: hasDoubles, isUnique, isSparse, isPartial };
}
