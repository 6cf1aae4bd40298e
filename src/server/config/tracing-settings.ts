/**
 * What OpenTelemetry's standard variables ask for. Tracing is on when they name an exporter or an
 * endpoint. The exporters read their own variables; endpoints are checked here, because they would
 * send to their default instead of one that they cannot read.
 */
import { invalid } from "../../base/invalid-argument.ts";
import { maskedUrl } from "../../base/masked-url.ts";

const exporterNames = ["otlp", "console", "none"] as const;
const protocols = ["http/protobuf", "http/json", "grpc"] as const;
const samplers = [
  "parentbased_always_on",
  "parentbased_always_off",
  "parentbased_traceidratio",
  "always_on",
  "always_off",
  "traceidratio",
] as const;
/** The longest timer. */
const COUNT_MAX = 2 ** 31 - 1;

export type OtlpProtocol = (typeof protocols)[number];

export interface TracingSettings {
  readonly otlp: OtlpProtocol | undefined;
  readonly hasConsole: boolean;
  /** The share of traces that is sampled, from 0 to 1. */
  readonly ratio: number;
  /** Whether the caller's decision counts, if there is one. */
  readonly isParentBased: boolean;
  /** By the names of the SDK. */
  readonly batches: {
    readonly maxQueueSize: number;
    readonly maxExportBatchSize: number;
    readonly scheduledDelayMillis: number;
    readonly exportTimeoutMillis: number;
  };
}

type Environment = Readonly<Record<string, string | undefined>>;

interface Variable {
  readonly name: string;
  readonly value: string;
}

/** Undefined: no tracing. Throws INVALID_ARGUMENT for a value that is not supported. */
export function tracingSettings(environment: Environment): TracingSettings | undefined {
  const read = (...names: string[]): Variable | undefined => {
    const all = names.map((name) => ({ name, value: environment[name]?.trim() ?? "" }));
    return all.find(({ value }) => value !== "");
  };
  const readOtlp = (name: string): Variable | undefined => {
    return read(`OTEL_EXPORTER_OTLP_TRACES_${name}`, `OTEL_EXPORTER_OTLP_${name}`);
  };
  if (read("OTEL_SDK_DISABLED")?.value.toLowerCase() === "true") return undefined;
  const endpoint = readOtlp("ENDPOINT");
  const exporters = exportersOf(read("OTEL_TRACES_EXPORTER")) ?? (endpoint ? ["otlp"] : []);
  if (exporters.every((name) => name === "none")) return undefined;
  const otlp = exporters.includes("otlp") ? oneOf(readOtlp("PROTOCOL"), protocols) : undefined;
  if (otlp !== undefined && endpoint !== undefined) checkEndpoint(endpoint, otlp);
  const sampler = oneOf(read("OTEL_TRACES_SAMPLER"), samplers);
  const fixedRatio = sampler.endsWith("always_off") ? 0 : 1;
  return {
    otlp,
    hasConsole: exporters.includes("console"),
    ratio: sampler.endsWith("ratio") ? ratioOf(read("OTEL_TRACES_SAMPLER_ARG")) : fixedRatio,
    isParentBased: sampler.startsWith("parentbased"),
    batches: {
      maxQueueSize: countOf(read("OTEL_BSP_MAX_QUEUE_SIZE"), 1) ?? 2048,
      maxExportBatchSize: countOf(read("OTEL_BSP_MAX_EXPORT_BATCH_SIZE"), 1) ?? 512,
      scheduledDelayMillis: countOf(read("OTEL_BSP_SCHEDULE_DELAY"), 0) ?? 5000,
      exportTimeoutMillis: countOf(read("OTEL_BSP_EXPORT_TIMEOUT"), 1) ?? 30_000,
    },
  };
}

function exportersOf(list: Variable | undefined): readonly string[] | undefined {
  return list?.value.split(",").map((value) => oneOf({ ...list, value }, exporterNames));
}

/** The first is the default. */
function oneOf<T extends string>(given: Variable | undefined, known: readonly [T, ...T[]]): T {
  if (given === undefined) return known[0];
  const found = known.find((each) => each === given.value.trim().toLowerCase());
  if (found === undefined) throw invalid(given.name, given.value, `one of ${known.join(", ")}`);
  return found;
}

function checkEndpoint({ name, value }: Variable, protocol: OtlpProtocol): void {
  // gRPC takes host:port, too.
  const url = protocol === "grpc" && !value.includes("://") ? `https://${value}` : value;
  if (/^https?:\/\//.test(url) && URL.canParse(url)) return;
  throw invalid(name, maskedUrl(value), "a URL that begins with http:// or https://");
}

function ratioOf(given: Variable | undefined): number {
  if (given === undefined) return 1;
  const ratio = Number(given.value);
  if (ratio >= 0 && ratio <= 1) return ratio;
  throw invalid(given.name, given.value, "a number from 0 to 1");
}

function countOf(given: Variable | undefined, least: number): number | undefined {
  if (given === undefined) return undefined;
  const count = Number(given.value);
  if (Number.isInteger(count) && count >= least && count <= COUNT_MAX) return count;
  throw invalid(given.name, given.value, `a whole number from ${least} to ${COUNT_MAX}`);
}
