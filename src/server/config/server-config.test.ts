import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { readSettings } from "./read-settings.ts";
import { buildServerConfig } from "./server-config.ts";

function configOf(flags: Readonly<Record<string, string>>) {
  return buildServerConfig(readSettings({ flags, environment: {} }).values);
}

test("buildServerConfig: with a password, all listeners except UDP may be public", () => {
  const anywhere = { "resp-addr": "0.0.0.0:5484" };
  assert.throws(() => configOf(anywhere), /Refused --resp-addr 0\.0\.0\.0:5484/);
  assert.equal(configOf({ ...anywhere, requirepass: "secret" }).respPassword, "secret");
  const udp = { "udp-addr": "0.0.0.0:8089", requirepass: "secret" };
  assert.throws(() => configOf(udp), /Refused --udp-addr/);
});

test("buildServerConfig: a limit of scripts is automatic unless it is set", () => {
  const timeoutOf = (flags: Record<string, string>) => configOf(flags).engine.scriptTimeoutMs;
  assert.equal(timeoutOf({}), 0);
  assert.equal(timeoutOf({ "script-timeout": "auto" }), 0);
  assert.equal(timeoutOf({ "script-timeout": "5s" }), 5_000);
  assert.throws(() => timeoutOf({ "script-timeout": "0" }), /expected a duration .*, or auto/);
});

test("buildServerConfig: TLS needs a certificate and its key", () => {
  const given = { "tls-cert": "c", "tls-key": "k" };
  assert.equal(configOf({}).tls, undefined);
  assert.deepEqual(configOf(given).tls, { cert: "c", key: "k", isOnly: false });
  const only = { ...given, "tls-only": "true" };
  assert.equal(configOf(only).tls?.isOnly, true);
  assert.throws(() => configOf({ ...only, "udp-addr": ":0" }), /--udp-addr .* --tls-only/);
  assert.throws(() => configOf({ "tls-only": "true" }), /together with --tls-cert and --tls-key/);
  assert.throws(() => configOf({ "tls-cert": "c" }), /--tls-cert c: .* together with --tls-key/);
  assert.throws(() => configOf({ "tls-key": "k" }), /--tls-key k: .* together with --tls-cert/);
  assert.throws(() => configOf({ "tls-ca": "a" }), /together with --tls-cert and --tls-key/);
});

test("buildServerConfig: automatic backups also work on a cluster node", () => {
  const given = { "backup-dir": "/b", "backup-interval": "1h" };
  assert.equal(configOf({}).backups, undefined);
  assert.deepEqual(configOf(given).backups, { directory: "/b", intervalMs: 3_600_000, keep: 7 });
  const node = { ...given, "node-id": "n1", cluster: "a" };
  assert.deepEqual(configOf(node).backups, configOf(given).backups);
});

test("buildServerConfig: the cluster's TLS files require --cluster, and each other", () => {
  const node = { "node-id": "n1", cluster: "tls://a,b" };
  const { servers, tls } = configOf(node).cluster ?? {};
  assert.deepEqual([servers, tls], [["tls://a", "b"], {}]);
  const cert = { "cluster-tls-cert": "c" };
  const key = { "cluster-tls-key": "k" };
  const whole = { ...node, cluster: "a", "cluster-tls-ca": "ca", ...cert, ...key };
  assert.deepEqual(configOf(whole).cluster?.tls, { ca: "ca", cert: "c", key: "k" });
  assert.throws(() => configOf({ ...node, ...cert }), /-cert c: .* with --cluster-tls-key$/);
  assert.throws(() => configOf({ ...node, ...key }), /-key k: .* with --cluster-tls-cert$/);
  assert.throws(() => configOf({ "cluster-tls-ca": "a" }), /given together with --cluster$/);
});

test("buildServerConfig: a cluster name requires --cluster, and must be valid in a NATS subject", () => {
  const node = { "node-id": "n1", cluster: "a" };
  assert.equal(configOf({ ...node, "cluster-name": "staging" }).cluster?.name, "staging");
  assert.equal(configOf({ ...node, "cluster-name": "default" }).cluster?.name, undefined);
  for (const name of ["", "a.b", "*", "A", "x".repeat(33)]) {
    assert.throws(() => configOf({ ...node, "cluster-name": name }), /expected lower-case/);
  }
  assert.throws(() => configOf({ "cluster-name": "a" }), /given together with --cluster$/);
});

test("buildServerConfig: errors in the settings of a cluster show no secret", () => {
  const seed = `SUSECRET${"A".repeat(50)}`;
  const cases = [
    { cluster: "nats://me:secret/secret@a" },
    { cluster: "nats://me:secret,secret@a,b" },
    { cluster: "nats://secret,secret@a" },
    { cluster: "secret@a" },
    { cluster: ["nats://me:secret@a"] as unknown as string },
    { cluster: "a", "cluster-nkey": seed },
    { cluster: "a", "cluster-creds": `-----\n${seed}\n-----` },
    { cluster: "a", "cluster-monitor": "http://me:secret@a:8222" },
  ];
  for (const given of cases) {
    assert.throws(
      () => configOf({ "node-id": "n1", ...given }),
      (error) => {
        assert.match(String(error), /(?:Refused|Invalid) --cluster/);
        assert.doesNotMatch(inspect(error), /:secret|secret[@/,]|SUSECRET/);
        return true;
      },
    );
  }
});

test("buildServerConfig: limits of queries are settings", () => {
  const { engine } = configOf({ "query-timeout": "5s", "query-max-buckets": "10" });
  assert.equal(engine.queryTimeoutMs, 5_000);
  assert.equal(engine.queryBucketsMax, 10);
  assert.equal(configOf({ "query-timeout": "0s" }).engine.queryTimeoutMs, 0);
});

test("buildServerConfig: the deadlines of a cluster are settings", () => {
  const node = { "node-id": "n1", cluster: "a" };
  const { cluster } = configOf({ ...node, "cluster-lease": "1m", "cluster-timeout": "5s" });
  assert.deepEqual(cluster?.deadlines, { leaseMs: 60_000, timeoutMs: 5_000 });
  assert.equal(configOf({ ...node, "cluster-align-timeout": "1m" }).cluster?.alignMs, 60_000);
  assert.throws(() => configOf({ ...node, "cluster-lease": "1s" }), /from 2s to 10m/);
});

test("buildServerConfig: --memory is divided among processes, and explicit sizes win", () => {
  const flags = { memory: "816MB", "row-cache-size": "128MB" };
  const { engine } = buildServerConfig(readSettings({ flags, environment: {} }).values, 2);
  const sizes = [engine.memoryBytes, engine.memtableBytes, engine.rowCacheBytes];
  assert.deepEqual(sizes, [384 * 2 ** 20, 16 * 2 ** 20, 128 * 2 ** 20]);
  assert.throws(() => configOf({ memory: "64MB" }), /from 128MB/);
});

test("buildServerConfig: an unused backup key is refused only beside unencrypted backups", () => {
  const key = { "backup-key": "a key of enough characters" };
  assert.equal(configOf(key).continuousBackup, undefined);
  assert.throws(() => configOf({ ...key, "backup-dir": "/b" }), /not the files in --backup-dir/);
});
