import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { settingDeclarations, settingNames } from "./config/declaration.ts";
import { readSettings } from "./config/read-settings.ts";
import type { ServerConfig } from "./config/server-config.ts";
import { formatSettingValue } from "./config/setting-text.ts";
import { ReloadableSettings } from "./reloadable-settings.ts";

type Flags = Readonly<Record<string, string>>;

function running(first: Flags) {
  let flags = first;
  const read = () => readSettings({ flags, environment: {} }).values;
  const logged: string[] = [];
  const log = (details: object, text: string) => void logged.push(JSON.stringify([details, text]));
  const reloadTls = ({ cert }: { readonly cert: string }): void => {
    if (cert === "bad") throw new CronosError("INVALID_ARGUMENT", "Invalid tls-cert bad");
  };
  const settings = new ReloadableSettings(read(), {
    read,
    reloadTls,
    log: { info: log, warn: log },
  });
  const told: ServerConfig[] = [];
  settings.onChange((config) => told.push(config));
  const reload = (next: Flags) => {
    flags = next;
    return settings.reload();
  };
  return { settings, reload, told, logged };
}

test("reload() applies reloadable settings, and reports the others until they are reverted", () => {
  const { settings, reload, told } = running({ "query-timeout": "60s", "max-retries": "3" });
  const next = { "query-timeout": "1m", "query-max-memory": "1024MB", "segment-size": "1MB" };
  assert.deepEqual(reload(next), {
    changed: [
      { setting: "max-retries", from: "3", to: "5" },
      { setting: "query-max-memory", from: "512MB", to: "1GB" },
    ],
    needRestart: ["segment-size"],
  });
  assert.deepEqual(settings.nonDefault, { "query-timeout": "1m", "query-max-memory": "1GB" });
  assert.deepEqual(reload(next), { changed: [], needRestart: ["segment-size"] });
  assert.deepEqual(reload({ ...next, "segment-size": "512MB" }).needRestart, []);
  assert.deepEqual(told, [settings.config]);
  assert.equal(settings.config.engine.queryMemoryBytes, 2 ** 30);
});

const tls = { "tls-cert": "a", "tls-key": "b" };

test("reload() changes nothing if anything is invalid, and says why", () => {
  const { settings, reload, told, logged } = running(tls);
  const before = settings.config;
  const cases: readonly (readonly [Flags, RegExp])[] = [
    [{ "max-retries": "many" }, /Invalid --max-retries "many"/],
    [{ "http-addr": "0.0.0.0:1" }, /Refused --http-addr/],
    [{ "tls-cert": "bad" }, /Invalid tls-cert bad/],
  ];
  for (const [flags, reason] of cases) {
    const message = new RegExp(`No setting was changed: ${reason.source}`);
    assert.throws(() => reload({ ...tls, "log-level": "debug", ...flags }), { message });
    assert.match(String(JSON.parse(logged.at(-1) ?? "")), message);
  }
  assert.equal(settings.config, before);
  assert.deepEqual(told, []);
});

test("reload() changes the password and the TLS files, but switches neither on or off", () => {
  const cases: readonly (readonly [from: Flags, to: Flags, needRestart: readonly string[]])[] = [
    [{ requirepass: "a" }, { requirepass: "b" }, []],
    [{ requirepass: "a" }, {}, ["requirepass"]],
    [{}, { requirepass: "b" }, ["requirepass"]],
    [tls, { "tls-cert": "c", "tls-key": "d" }, []],
    [tls, {}, ["tls-cert", "tls-key"]],
    [tls, { ...tls, "tls-cert": "c", "tls-ca": "e" }, ["tls-cert", "tls-ca"]],
  ];
  for (const [from, to, expected] of cases) {
    const { changed, needRestart } = running(from).reload(to);
    assert.deepEqual(needRestart, expected);
    assert.equal(changed.length > 0, expected.length === 0);
  }
});

test("ReloadableSettings shows no password", () => {
  const first = { "node-id": "n1", cluster: "ann:secret@a:4222,tls://bob:secret@b:4222" };
  const { settings, reload, logged } = running({ ...first, requirepass: "secret" });
  const answer = reload({ ...first, requirepass: "secret too" });
  assert.equal(answer.changed.length, 1);
  assert.equal(settings.nonDefault["cluster"], "a:4222,tls://b:4222");
  assert.doesNotMatch(JSON.stringify([answer, settings.nonDefault, logged]), /secret/);
});

test("the output of formatSettingValue() parses to the same value", () => {
  const flags = { "http-addr": "[::1]:80", "http-cors-origin": "https://a.example,*" };
  for (const given of [{}, flags]) {
    const { values } = readSettings({ flags: given, environment: {} });
    for (const name of settingNames) {
      assert.deepEqual(
        settingDeclarations[name].check.parse(formatSettingValue(name, values)),
        values[name],
      );
    }
  }
});

test("reload() refuses a backup-dir that is a file", () => {
  const { settings, reload } = running({});
  assert.throws(() => reload({ "backup-dir": process.execPath }), /No setting .* is a file$/);
  assert.equal(settings.config.backups, undefined);
});
