/**
 * Reads OpenTelemetry's standard environment variables. Tracing is enabled if they name an exporter
 * or an endpoint. The exporters read their own variables, but endpoints are validated here, because
 * an exporter silently replaces an invalid endpoint with its default.
 */
import { invalidFieldError } from "../../base/invalid-argument.ts";
import { redactUrlSecrets } from "../../base/redact-url.ts";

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
/** The upper bound of numeric variables, which is the longest delay that Node's timers support. */
const COUNT_MAX = 2 ** 31 - 1;

export type OtlpProtocol = (typeof protocols)[number];

export interface TracingSettings {
  readonly otlp: OtlpProtocol | undefined;
  readonly hasConsole: boolean;
  /** The share of traces that is sampled, from 0 to 1. */
  readonly ratio: number;
  /** Whether the sampling decision of a parent span takes precedence. */
  readonly isParentBased: boolean;
  /** The options of the SDK's BatchSpanProcessor. */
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

/**
 * Returns the settings, or undefined if tracing is off. Throws INVALID_ARGUMENT for a bad value.
 */
export function readTracingSettings(environment: Environment): TracingSettings | undefined {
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

/** Returns the variable's value, which must be in `known`. The first entry is the default. */
function oneOf<T extends string>(given: Variable | undefined, known: readonly [T, ...T[]]): T {
  if (given === undefined) return known[0];
  const found = known.find((each) => each === given.value.trim().toLowerCase());
  if (found === undefined)
    throw invalidFieldError(given.name, given.value, `one of ${known.join(", ")}`);
  return found;
}

function checkEndpoint({ name, value }: Variable, protocol: OtlpProtocol): void {
  // The gRPC exporter also accepts host:port without a scheme.
  const url = protocol === "grpc" && !value.includes("://") ? `https://${value}` : value;
  if (/^https?:\/\//.test(url) && URL.canParse(url)) return;
  throw invalidFieldError(
    name,
    redactUrlSecrets(value),
    "a URL that begins with http:// or https://",
  );
}

function ratioOf(given: Variable | undefined): number {
  if (given === undefined) return 1;
  const ratio = Number(given.value);
  if (ratio >= 0 && ratio <= 1) return ratio;
  throw invalidFieldError(given.name, given.value, "a number from 0 to 1");
}

function countOf(given: Variable | undefined, least: number): number | undefined {
  if (given === undefined) return undefined;
  const count = Number(given.value);
  if (Number.isInteger(count) && count >= least && count <= COUNT_MAX) return count;
  throw invalidFieldError(given.name, given.value, `a whole number from ${least} to ${COUNT_MAX}`);
}
