import assert from "node:assert/strict";
import { test } from "node:test";
import { diagnoseBrokers, unsupportedNatsVersionReason } from "./broker-findings.ts";
import type { BrokerServerStatus, StreamReplicationStatus } from "./broker-findings.ts";

function server(name: string, version = "2.15.1", payloadBytesMax = 8_388_608): BrokerServerStatus {
  return { address: `${name}:4222`, says: { name, version, payloadBytesMax }, syncsAlways: true };
}

function stream(...copies: readonly ("current" | "behind" | "offline")[]): StreamReplicationStatus {
  const named = copies.map((state, at) => ({ server: `abc`.charAt(at), state }));
  return { stream: "log", wanted: copies.length, copies: named };
}

const servers = ["a", "b", "c"].map((name) => server(name));
const streams = [stream("current", "current", "current")];

test("diagnoseBrokers() is empty for three new servers", () => {
  assert.deepEqual(diagnoseBrokers({ servers, streams }), []);
});

test("diagnoseBrokers() names effect and remedy of each weakness", () => {
  const [a, b, c] = servers as [BrokerServerStatus, BrokerServerStatus, BrokerServerStatus];
  const away: BrokerServerStatus = { address: "c:4222", says: undefined, problem: "refused" };
  const small = server("b", "2.15.0", 1_048_576);
  const one = [stream("current")];
  const offline = [stream("current", "current", "offline")];
  const late = [stream("current", "current", "behind")];
  const second = (changed: Partial<StreamReplicationStatus>) => {
    const whole = stream("current", "current", "current");
    return [whole, { ...whole, stream: "log-1", ...changed }];
  };
  const cases = [
    [{ servers, streams: second({ copies: one[0]?.copies ?? [] }) }, /but log-1 has 1: /],
    [{ servers, streams: second({ bytesMax: 1_000 }) }, /^Stream log-1 is limited to 1000 bytes/],
    [{ servers: [a], streams: one }, /need 3 copies, but log has 1: .* lost .* --replicas 3`/],
    [{ servers: [a, away, away], streams }, /cannot be reached: .* more than half.* Start them/],
    [{ servers: [a, b, { ...c, isCutOff: true }], streams: late }, /c:4222 runs, but is cut off/],
    [{ servers, streams: second({ copies: [] }) }, /no leader for stream log-1: /],
    [{ servers, streams: second({ copies: [], isMissing: true }) }, /longer have stream log-1: /],
    [{ servers: [a, b, away], streams }, /^NATS server c:4222 \(refused\) cannot be reached/],
    [{ servers: [a, b, away], streams: late }, /^NATS server c:4222 \(refused\) cannot be reached/],
    [{ servers: [a, b, server("c", "2.8.4")], streams }, /^c:4222: .* too old.* 2\.9 or newer/],
    [{ servers, streams: late }, /^NATS server c is missing records.*disk is full$/],
    [{ servers, streams: offline }, /^NATS server c cannot be reached.*--cluster$/],
    [{ servers: [a, b, server("d")], streams: offline }, /server c, .* not in --cluster.*Replace/],
    [{ servers: [a, b, server("d")], streams: late }, /server c, .* not in --cluster.*Replace/],
    [{ servers: [a, small, c], streams }, /^NATS server b:4222 .* 1048576 bytes.*payload: 8MB/],
    [{ servers: [a, b, server("c", "2.9.10")], streams }, /2\.9\.10 .* power.*sync_interval/],
    [{ servers: [a, server("b", "2.9.25"), c], streams }, /^UNSAFE: .* lose .* partition.*https:/],
    [{ servers: [a, b, server("c", "2.11.0")], streams }, /^nats-server 2\.11\.0 .* power/],
    [{ servers: [a, b, { ...c, syncsAlways: false }], streams }, /^NATS server c:4222 .* power/],
    [{ servers: [a, { ...b, syncsAlways: undefined }, c], streams }, /not verified for .* b:4222:/],
  ] as const;
  for (const [facts, expected] of cases) {
    const findings = diagnoseBrokers(facts);
    const others = findings.slice(1).filter(({ kind }) => kind !== "late sync");
    assert.deepEqual(others, [], String(expected));
    assert.match(findings[0]?.text ?? "", expected);
  }
});

test("unsupportedNatsVersionReason() accepts 2.9 and newer, and custom builds", () => {
  for (const version of ["2.9.0", "2.9.10", "2.10.1", "3.0.0", "2.12.0-beta.1", "dev"]) {
    assert.equal(unsupportedNatsVersionReason(version), undefined, version);
  }
  for (const version of ["2.8.4", "1.4.1"]) {
    assert.match(
      unsupportedNatsVersionReason(version) ?? "",
      /is too old for the log: install 2\.9 or newer/,
    );
  }
});
