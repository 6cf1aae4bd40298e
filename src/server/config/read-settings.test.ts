import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { defaultEngineSettings } from "../../engine/common/settings.ts";
import { settingDeclarations, environmentVariableName, settingNames } from "./declaration.ts";
import { readSettings } from "./read-settings.ts";
import { buildServerConfig } from "./server-config.ts";

const folder = mkdtempSync(join(tmpdir(), "cronosdb-config-"));
after(() => rmSync(folder, { recursive: true }));

function fileWith(text: string): string {
  const path = join(folder, "cronosdb.json");
  writeFileSync(path, text);
  return path;
}

const nothing = { flags: {}, environment: {} };

test("readSettings() returns the defaults when nothing is set", () => {
  const config = buildServerConfig(readSettings(nothing).values);
  assert.deepEqual(config.engine, defaultEngineSettings);
  assert.equal(config.dataDir, "./data");
  assert.deepEqual(config.grpc, { host: "127.0.0.1", port: 9000 });
  assert.deepEqual(config.http, { host: "127.0.0.1", port: 8080 });
  assert.equal(config.admin, undefined);
});

test("readSettings() prefers flag over environment over file over default", () => {
  const file = fileWith('{"max-retries": 1, "node-id": "file", "ack-timeout": "1s"}');
  const environment = { CRONOS_MAX_RETRIES: "2", CRONOS_NODE_ID: "env" };
  const { values } = readSettings({ flags: { "max-retries": "3" }, environment, file });
  assert.equal(values["max-retries"], 3);
  assert.equal(values["node-id"], "env");
  assert.equal(values["ack-timeout"], 1_000);
  assert.equal(values["partition-count"], 8);
});

test("readSettings() takes the file's path from CRONOS_CONFIG", () => {
  const environment = { CRONOS_CONFIG: fileWith('{"insecure": true, "segment-size": 1048576}') };
  const { values, warnings } = readSettings({ flags: {}, environment });
  assert.equal(values.insecure, true);
  assert.equal(values["segment-size"], 1_048_576);
  assert.deepEqual(warnings, []);
});

test("readSettings() rejects an invalid value, naming its source, the value and what was expected", () => {
  const cases: readonly (readonly [Parameters<typeof readSettings>[0], RegExp])[] = [
    [{ ...nothing, flags: { "segment-size": "5XB" } }, /--segment-size "5XB": expected a size/],
    [{ ...nothing, flags: { "tick-ms": "0" } }, /--tick-ms "0": expected a duration .* from 1ms/],
    [{ ...nothing, flags: { "fsync-mode": "never" } }, /expected every_event, batch, periodic/],
    [{ ...nothing, flags: { "grpc-addr": "9000" } }, /--grpc-addr "9000": expected host:port/],
    [{ ...nothing, flags: { "data-dri": "x" } }, /Unknown flag "data-dri" .*"data-dir"\?/],
    [{ flags: {}, environment: { CRONOS_INSECURE: "maybe" } }, /CRONOS_INSECURE "maybe": expected/],
    [{ ...nothing, file: fileWith.name }, /Cannot read the configuration fileWith: ENOENT/],
  ];
  for (const [sources, message] of cases) {
    assert.throws(() => readSettings(sources), { code: "INVALID_ARGUMENT", message });
  }
});

test("readSettings() rejects an invalid file, suggesting the nearest valid key", () => {
  const cases = [
    ['{"data-dirr": "x"}', /Unknown setting "data-dirr" in .*\.json: did you mean "data-dir"\?/],
    ['{"colour": "x"}', /Unknown setting "colour" in .*cronosdb\.json$/],
    ['{"max-retries": -1}', /max-retries in .*cronosdb\.json -1: expected a whole number/],
    ['{"requirepass": 987654}', /^Invalid requirepass in \S*cronosdb\.json: expected a text$/],
    ['{"max-retries": null}', /max-retries in .*cronosdb\.json null: expected a whole number/],
    ["[]", /must be a JSON object/],
    ["{", /^Configuration .*cronosdb\.json must be JSON: it ends too early, at line 1, column 2$/],
  ] as const;
  for (const [text, message] of cases) {
    const file = fileWith(text);
    assert.throws(() => readSettings({ ...nothing, file }), { code: "INVALID_ARGUMENT", message });
  }
});

test("readSettings() tolerates the encodings and line endings of other systems", () => {
  const text = '{\r\n  "fsync-mode": "Periodic",\r\n  "segment-size": "64\u00a0MB"\r\n}';
  const { values } = readSettings({ ...nothing, file: fileWith(text) });
  assert.deepEqual([values["fsync-mode"], values["segment-size"]], ["periodic", 67_108_864]);
  const variables = { CRONOS_DATA_DIR: "./data\r", CRONOS_MAX_RETRIES: "7\r" };
  const environment = { ...variables, CRONOS_AUTH_ENABLED: "True" };
  const read = readSettings({ flags: {}, environment }).values;
  assert.deepEqual([read["data-dir"], read["max-retries"]], ["./data", 7]);
  assert.equal(read["auth-enabled"], true);
});

test("readSettings() also validates overridden values", () => {
  const environment = { CRONOS_MAX_RETRIES: "many" };
  assert.throws(() => readSettings({ flags: { "max-retries": "3" }, environment }), /"many"/);
});

test("readSettings() warns about unknown CRONOS_ variables", () => {
  const { warnings } = readSettings({ flags: {}, environment: { CRONOS_DATADIR: "x" } });
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /"CRONOS_DATADIR".*did you mean "CRONOS_DATA_DIR"/);
});

test("every default is valid, and the file accepts the same values as the flags", () => {
  for (const name of settingNames) {
    const setting = settingDeclarations[name];
    assert.ok(setting.check.safeParse(setting.default).success, name);
    const file = fileWith(JSON.stringify({ [name]: setting.default }));
    const environment = { [environmentVariableName(name)]: setting.default };
    assert.deepEqual(readSettings({ ...nothing, file }), readSettings({ flags: {}, environment }));
  }
});

test("buildServerConfig() refuses to listen beyond loopback unless insecure", () => {
  for (const name of ["grpc-addr", "http-addr", "resp-addr", "udp-addr", "admin-addr"]) {
    const flags = { [name]: "0.0.0.0:0" };
    const { values } = readSettings({ ...nothing, flags });
    assert.throws(() => buildServerConfig(values), {
      message: /--insecure/,
      code: "INVALID_ARGUMENT",
    });
    const allowed = readSettings({ ...nothing, flags: { ...flags, insecure: true } }).values;
    assert.doesNotThrow(() => buildServerConfig(allowed));
  }
});

test("buildServerConfig() takes the servers of a cluster, and a name for the node", () => {
  const flags = { cluster: "nats://a:4222, b:4222,c", "node-id": "n1" };
  const { cluster } = buildServerConfig(readSettings({ ...nothing, flags }).values);
  const deadlines = { leaseMs: 2_000, timeoutMs: 1_000 };
  const servers = ["nats://a:4222", "b:4222", "c"];
  assert.deepEqual(cluster, { servers, deadlines, alignMs: 4_000, replaceAfterMs: 600_000 });
});

test("buildServerConfig() rejects unsupported settings", () => {
  const cases = [
    { cluster: "nats://a:4222" },
    { cluster: "nats://a:4222", "node-id": "a.b" },
    { cluster: "a,,b", "node-id": "n1" },
    { cluster: "http://a", "node-id": "n1" },
    { "data-dir": ":memory:" },
  ];
  for (const flags of cases) {
    const { values } = readSettings({ ...nothing, flags });
    assert.throws(() => buildServerConfig(values), /^CronosError: Refused --/);
  }
});

test("buildServerConfig() leaves out listeners that are off", () => {
  const flags = { "grpc-addr": "off", "http-addr": ":0", "admin-addr": "[::1]:1" };
  const config = buildServerConfig(readSettings({ ...nothing, flags }).values);
  assert.equal(config.grpc, undefined);
  assert.deepEqual(config.http, { host: "127.0.0.1", port: 0 });
  assert.deepEqual(config.admin, { host: "::1", port: 1 });
});

test("readSettings() rejects a misspelt CRONOS_REQUIREPASS, unless there is a password", () => {
  const read = (environment: Record<string, string>): unknown => {
    return readSettings({ flags: {}, environment });
  };
  const missed = [
    "CRONOS_REQUIREPAS",
    "CRONOS_REQUIRE_PASS",
    "cronos_requirepass",
    "CHRONOS_REQUIREPASS",
    "CRONOSDB_REQUIREPASS",
    "CRONOS_REQUIREPASSWORD",
    "CRONOS_REQUIREPASS_FILE",
  ];
  for (const name of missed) {
    const hint = "the password is set with CRONOS_REQUIREPASS";
    const message = `Unknown environment variable ${name}: ${hint}`;
    assert.throws(() => read({ [name]: "secret" }), { code: "INVALID_ARGUMENT", message });
    assert.doesNotThrow(() => read({ [name]: "x", CRONOS_REQUIREPASS: "y" }));
  }
  for (const name of ["CRONOS_SERVICE_HOST", "CRONOS_PORT", "REDIS_REQUIREPASS", "PATH"]) {
    assert.doesNotThrow(() => read({ [name]: "x" }));
  }
});

test("the shell's variables cause no warning, except its password without a server password", () => {
  const environment = {
    CRONOS_URL: "http://localhost:8080",
    CRONOS_RESP_URL: "redis://localhost:5484",
    CRONOS_PASSWORD: "x",
  };
  const warningsOf = (more: object) => {
    return readSettings({ flags: {}, environment: { ...environment, ...more } }).warnings;
  };
  assert.deepEqual(warningsOf({ CRONOS_REQUIREPASS: "x" }), []);
  assert.match(warningsOf({}).join(), /^CRONOS_PASSWORD is for clients: .* CRONOS_REQUIREPASS$/);
});

test("readSettings() warns of a number that is implausible without a unit", () => {
  const warningsOf = (sources: object) => readSettings({ ...nothing, ...sources }).warnings;
  assert.deepEqual(warningsOf({ flags: { "dedup-ttl": "168" } }), [
    "--dedup-ttl is 168 without a unit, which means milliseconds; the default is 168h. " +
      "Add the unit that you mean, such as 168ms, 168s or 168h",
  ]);
  const file = fileWith('{"ack-timeout": 30}');
  assert.match(warningsOf({ file }).join(), /^ack-timeout in .* is 30 without a unit/);
  const environment = { CRONOS_QUERY_MAX_MEMORY: "512" };
  assert.match(warningsOf({ environment }).join(), /^CRONOS_QUERY_MAX_MEMORY .* means bytes/);

  assert.deepEqual(warningsOf({ file, flags: { "ack-timeout": "30s" } }), []);
  const clear = { "dedup-ttl": "168ms", "query-timeout": "0", "ack-timeout": 5000, "tick-ms": 1 };
  assert.deepEqual(warningsOf({ flags: clear }), []);
});
