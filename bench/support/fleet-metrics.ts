/** The metrics of a fleet of web servers as remote write requests, and the queries of its dashboards. */
import { encodeBytesField, varintSize, writeVarint } from "../../src/base/protobuf.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { compressSnappy } from "./compress-snappy.ts";

export const SCRAPE_MS = 15_000;
/** Prometheus' default for max_samples_per_send. */
const SAMPLES_PER_REQUEST = 2000;
const SERIES_BYTES_MAX = 256;

export interface Fleet {
  /** Each host has 100 series. */
  readonly hosts: number;
  readonly start: number;
  readonly end: number;
}

type Labels = Readonly<Record<string, string>>;
/** Returns the value at the next scrape, given a random number from 0 to 1. */
type Change = (value: number, random: number) => number;

const seconds: Change = (value, random) => Math.round(value * 100 + random * 375) / 100;
const counter =
  (min: number, spread: number): Change =>
  (value, random) =>
    value + min + Math.floor(random * spread);
const bytes: Change = (value, random) => (value || 2 ** 33) + Math.round(random * 200 - 100) * 4096;

function* metricsOfHost(): Generator<readonly [string, Labels, Change]> {
  for (const cpu of "0123")
    for (const mode of ["idle", "iowait", "irq", "nice", "softirq", "steal", "system", "user"])
      yield ["node_cpu_seconds_total", { cpu, mode }, seconds];
  for (const device of ["eth0", "eth1", "lo"])
    for (const way of ["receive", "transmit"])
      yield [`node_network_${way}_bytes_total`, { device }, counter(0, 1e7)];
  for (const mountpoint of ["/", "/var"])
    yield ["node_filesystem_avail_bytes", { mountpoint }, bytes];
  yield ["node_memory_MemAvailable_bytes", {}, bytes];
  yield ["node_memory_MemTotal_bytes", {}, () => 2 ** 34];
  yield ["node_load1", {}, (_, random) => Math.round(random * 400) / 100];
  yield ["up", {}, () => 1];
  for (const handler of ["/", "/cart", "/orders", "/search"]) {
    for (const code of ["200", "302", "404", "500"])
      yield ["http_requests_total", { code, handler }, counter(0, code === "200" ? 900 : 9)];
    const name = "http_request_duration_seconds";
    for (const [at, le] of ["0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "2.5", "+Inf"].entries())
      yield [`${name}_bucket`, { handler, le }, counter(900 - (512 >> at), 4)];
    yield [`${name}_count`, { handler }, counter(896, 4)];
    yield [`${name}_sum`, { handler }, (value, random) => value + random * 40];
  }
}

function seriesOfHost(host: number) {
  return Array.from(metricsOfHost(), ([name, own, change]) => {
    const all = { __name__: name, instance: `host-${host}:9100`, job: "web", ...own };
    const sorted = Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1));
    const labels = sorted.map(([key, value]) => {
      return encodeBytesField(
        1,
        Buffer.concat([encodeBytesField(1, key), encodeBytesField(2, value)]),
      );
    });
    // No sample is on the edge of a window, where Prometheus 2 and 3 differ.
    return { labels: Buffer.concat(labels), change, value: 0, delayMs: 1 + ((host * 137) % 999) };
  });
}

/** Returns compressed requests with one sample per series, in the order of the scrapes. */
export function writeRequests({ hosts, start, end }: Fleet): { bodies: Buffer[]; samples: number } {
  const random = new SeededRandom(1);
  const all = Array.from({ length: hosts }, (_, host) => seriesOfHost(host)).flat();
  const request = Buffer.alloc(SAMPLES_PER_REQUEST * SERIES_BYTES_MAX);
  const bodies: Buffer[] = [];
  let samples = 0;
  let at = 0;
  for (let time = start; time < end; time += SCRAPE_MS) {
    for (const series of all) {
      series.value = series.change(series.value, random.next());
      at = writeSeries(request, at, {
        labels: series.labels,
        value: series.value,
        time: time + series.delayMs,
      });
      if (++samples % SAMPLES_PER_REQUEST > 0) continue;
      bodies.push(compressSnappy(request.subarray(0, at)));
      at = 0;
    }
  }
  if (at > 0) bodies.push(compressSnappy(request.subarray(0, at)));
  return { bodies, samples };
}

/** Writes a TimeSeries field with one Sample, and returns its end. */
function writeSeries(
  into: Buffer,
  start: number,
  { labels, value, time }: { labels: Buffer; value: number; time: number },
): number {
  const sampleBytes = 10 + varintSize(time);
  into[start] = 0x0a;
  let at = writeVarint(into, start + 1, labels.length + 2 + sampleBytes);
  into.set(labels, at);
  at += labels.length;
  into[at++] = 0x12;
  into[at++] = sampleBytes;
  into[at++] = 0x09;
  at = into.writeDoubleLE(value, at);
  into[at++] = 0x10;
  return writeVarint(into, at, time);
}

const host = 'instance="host-1:9100",job="web"';
const latency = "http_request_duration_seconds";

/** Queries whose name ends in "now" are instant queries. */
export const dashboardQueries: Readonly<Record<string, string>> = {
  "one host: load": `node_load1{${host}}`,
  "one host: processor by mode": `sum by (mode) (irate(node_cpu_seconds_total{${host}}[1m])) / scalar(count(count by (cpu) (node_cpu_seconds_total{${host}})))`,
  "one host: network": `rate(node_network_receive_bytes_total{${host},device!="lo"}[5m]) * 8`,
  "one host: p99 by handler": `histogram_quantile(0.99, rate(${latency}_bucket{${host}}[5m]))`,
  "fleet: memory": "1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes",
  "fleet: processor": '1 - avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[5m]))',
  "fleet: error ratio":
    'sum(rate(http_requests_total{code=~"5.."}[5m])) / sum(rate(http_requests_total[5m]))',
  "fleet: p99 by handler": `histogram_quantile(0.99, sum by (le, handler) (rate(${latency}_bucket[5m])))`,
  "fleet: top 5 senders":
    "topk(5, sum by (instance) (rate(node_network_transmit_bytes_total[5m])))",
  "fleet: peak load": "max(max_over_time(node_load1[10m]))",
  "fleet: hosts up, now": "count(up == 1)",
  "fleet: disk forecast, now": "predict_linear(node_filesystem_avail_bytes[1h], 86400)",
};
