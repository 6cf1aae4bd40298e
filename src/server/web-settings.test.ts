import assert from "node:assert/strict";
import { test } from "node:test";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import { formatSettingValue } from "./config/setting-text.ts";
import { webConsoleUrl, createWebSettings } from "./web-settings.ts";

const valuesOf = (flags: Record<string, string>) => readSettings({ flags, environment: {} }).values;
const configOf = (flags: Record<string, string>) => buildServerConfig(valuesOf(flags));

test("a public server accepts any host name, unless --http-hosts is set", () => {
  const open = { "http-addr": "10.0.0.7:80", insecure: "true" };
  const namesOf = (flags: Record<string, string>): readonly string[] => {
    const { isOwnHost } = createWebSettings(() => configOf(flags));
    return ["10.0.0.7", "a.lan", "b.lan"].filter((name) => isOwnHost(new URL(`http://${name}`)));
  };
  assert.deepEqual(namesOf({ insecure: "true" }), []);
  assert.deepEqual(namesOf(open), ["10.0.0.7", "a.lan", "b.lan"]);
  assert.deepEqual(namesOf({ ...open, "http-hosts": "a.lan" }), ["10.0.0.7", "a.lan"]);
});

test("hosts are shown as they are written, so that a reload sees their change", () => {
  const hosts = "a.lan,*.b.lan:81";
  assert.equal(formatSettingValue("http-hosts", valuesOf({ "http-hosts": hosts })), hosts);
});

test("the console is at an address that a browser can open", () => {
  const config = configOf({ "http-prefix": "/ops/db/" });
  assert.equal(webConsoleUrl(config, "0.0.0.0:81"), "http://localhost:81/ops/db/console/");
  assert.equal(webConsoleUrl(config, null), undefined);
  assert.equal(webConsoleUrl(configOf({ console: "off" }), "127.0.0.1:81"), undefined);
});

test("a prefix must be a plain path that does not start with a built-in path", () => {
  for (const prefix of ["ops", "/a//b", "/a/../b", "/a?b", "/db", "/api/x"]) {
    assert.throws(() => valuesOf({ "http-prefix": prefix }), /http-prefix/, prefix);
  }
});
