/** Prometheus' lists of rules and alerts, and the routes that load and remove rule files. */
import { Readable } from "node:stream";
import { isCronosError } from "../../../../base/errors.ts";
import { invalidArgumentError } from "../../../../base/invalid-argument.ts";
import { pushToMapList } from "../../../../base/maps.ts";
import { decodeUserText } from "../../../../base/plain-text.ts";
import { collectResultSeries } from "../../../../engine/series/results/series-rows.ts";
import type { SeriesRow } from "../../../../engine/series/results/series-rows.ts";
import { createRulesApi } from "../../../../engine/series/rules/rules-api.ts";
import type {
  ActiveAlert,
  RuleInfo,
  SeriesRulesApi,
} from "../../../../engine/series/rules/rules-api.ts";
import { printStatement } from "../../../../influxql/print-statement.ts";
import type { LabelMatcher } from "../../../../promql/labels.ts";
import { forEachTimeSliced } from "../convert-lines.ts";
import type { InfluxBackend, InfluxRequest, InfluxResponse, InfluxRoute } from "../influx-route.ts";
import { ApiParameters } from "./api-parameters.ts";
import { prometheusErrorResponse } from "./api-routes.ts";

const base = "/prometheus/{database}/api/v1";
const CHUNK_CHARS = 64 * 1024;

const listRules: InfluxRoute = {
  methods: ["GET"],
  path: `${base}/rules`,
  async handle(request, backend) {
    const api = rulesApiOf(request, backend);
    const isWanted = await filterOf(request);
    const groups = new Map<string, RuleInfo[]>();
    await forEachTimeSliced(await api.list(), (rule) => {
      if (isWanted(rule)) pushToMapList(groups, JSON.stringify([rule.file, rule.group]), rule);
    });
    const alerts = new Map<string, ActiveAlert[]>();
    if (request.query.get("exclude_alerts") !== "true")
      for (const alert of await api.alerts()) pushToMapList(alerts, alert.ruleId, alert);
    const items = Array.from(groups.values(), (rules) => encodeGroup(rules, alerts));
    return success(withList({}, "groups", items));
  },
};

const listAlerts: InfluxRoute = {
  methods: ["GET"],
  path: `${base}/alerts`,
  async handle(request, backend) {
    const alerts = await rulesApiOf(request, backend).alerts();
    return success(withList({}, "alerts", alerts.map(encodeAlert)));
  },
};

const changeRuleFile: InfluxRoute = {
  methods: ["POST", "DELETE"],
  path: `${base}/rules/{name}`,
  async handle(request, backend) {
    const { method, params, query, body } = request;
    const api = rulesApiOf(request, backend);
    const name = params["name"] ?? "";
    if (method === "DELETE") await api.remove(name);
    // A forgotten body would otherwise remove all rules of the file.
    else if (body.length === 0) throw invalidArgumentError("body", "", "a rule file");
    else
      await api.load(name, decodeUserText(body, "A rule file"), {
        topic: query.get("topic") ?? "",
      });
    return { status: 204 };
  },
};

export const prometheusRuleRoutes: readonly InfluxRoute[] = [
  listRules,
  listAlerts,
  changeRuleFile,
].map((route) => ({
  ...route,
  handle: (request, backend) => route.handle(request, backend).catch(errorResponse),
}));

function errorResponse(error: unknown): InfluxResponse {
  if (!isCronosError(error, "INVALID_ARGUMENT")) return prometheusErrorResponse(error);
  return { status: 400, body: { status: "error", errorType: "bad_data", error: error.message } };
}

function rulesApiOf(request: InfluxRequest, { access, queries }: InfluxBackend): SeriesRulesApi {
  const { caller, client, signal } = request;
  const database = request.params["database"] ?? "";
  return createRulesApi(async (statement) => {
    access.authorizeQuery(caller, [statement], { database, client });
    const items = queries.run({
      statements: [statement],
      text: printStatement(statement),
      database,
      policy: "",
      isReadOnly: false,
      isGathered: true,
      chunkRows: 1000,
      signal,
      asker: access.queryCallerOf(caller, client),
    });
    return (await collectResultSeries<SeriesRow>(items)).flatMap(({ rows }) => rows);
  }, database);
}

async function filterOf(request: InfluxRequest): Promise<(rule: RuleInfo) => boolean> {
  const parameters = new ApiParameters(request);
  const type = parameters.text("type") || undefined;
  if (type !== undefined && type !== "alert" && type !== "record")
    throw invalidArgumentError("type", type, '"alert" or "record"');
  const selectors = await parameters.selectors(request.signal);
  const allows = (name: string, value: string): boolean => {
    const allowed = parameters.all(name);
    return allowed.length === 0 || allowed.includes(value);
  };
  return ({ kind, name, group, file, labels }) =>
    (type ?? kind) === kind &&
    allows("rule_name[]", name) &&
    allows("rule_group[]", group) &&
    allows("file[]", file) &&
    (selectors.length === 0 || matchesAny(selectors, labels));
}

/** As in Prometheus, the rule's labels are compared before their templates are expanded. */
function matchesAny(selectors: readonly LabelMatcher[][], labels: RuleInfo["labels"]): boolean {
  const values = new Map(Object.entries(labels));
  return selectors.some((all) => all.every((each) => each.matches(values.get(each.name) ?? "")));
}

/** Parts of JSON text, which are produced lazily so that a long list does not hold the thread. */
type JsonParts = Iterable<string>;

async function success(data: JsonParts): Promise<InfluxResponse> {
  const chunks: string[] = [];
  let text = '{"status":"success","data":';
  await forEachTimeSliced(data, (part) => {
    if ((text += part).length < CHUNK_CHARS) return;
    chunks.push(text);
    text = "";
  });
  const body = Readable.from([...chunks, `${text}}`]);
  return { status: 200, headers: { "content-type": "application/json" }, body };
}

/** Encodes an object whose last member is a list. */
function* withList(members: object, name: string, items: readonly JsonParts[]): JsonParts {
  yield JSON.stringify({ ...members, [name]: [] }).slice(0, -"]}".length);
  for (const [at, item] of items.entries()) {
    if (at > 0) yield ",";
    yield* item;
  }
  yield "]}";
}

function encodeGroup(rules: RuleInfo[], alerts: ReadonlyMap<string, ActiveAlert[]>): JsonParts {
  const { group, file, intervalMs = 0, limit, evaluatedAt } = rules[0] ?? {};
  const members = {
    name: group,
    file,
    interval: intervalMs / 1000,
    limit,
    evaluationTime: rules.reduce((sum, { evaluationMs = 0 }) => sum + evaluationMs, 0) / 1000,
    lastEvaluation: formatTime(evaluatedAt),
  };
  const items = rules.map((rule) => encodeRule(rule, alerts.get(rule.id) ?? []));
  return withList(members, "rules", items);
}

function* encodeRule(rule: RuleInfo, alerts: readonly ActiveAlert[]): JsonParts {
  const { name, query, labels, annotations, state, error, evaluatedAt, evaluationMs = 0 } = rule;
  const common = {
    name,
    query,
    labels,
    health: evaluatedAt === undefined ? "unknown" : error === undefined ? "ok" : "err",
    lastError: error,
    evaluationTime: evaluationMs / 1000,
    lastEvaluation: formatTime(evaluatedAt),
  };
  if (rule.kind === "record") {
    yield JSON.stringify({ ...common, type: "recording" });
    return;
  }
  const durations = { duration: rule.forMs / 1000, keepFiringFor: rule.keepFiringForMs / 1000 };
  const members = { ...common, type: "alerting", state, annotations, ...durations };
  yield* withList(members, "alerts", alerts.map(encodeAlert));
}

function* encodeAlert({ labels, annotations, state, activeAt, value }: ActiveAlert): JsonParts {
  const text = String(value).replace("-Infinity", "-Inf").replace("Infinity", "+Inf");
  yield JSON.stringify({ labels, annotations, state, activeAt: formatTime(activeAt), value: text });
}

function formatTime(time: number | undefined): string {
  return time === undefined ? "0001-01-01T00:00:00Z" : new Date(time).toISOString();
}
