import assert from "node:assert/strict";
import { test } from "node:test";
import { redactUrlSecrets } from "./redact-url.ts";

test("redactUrlSecrets() redacts secrets and keeps everything else", () => {
  const cases: readonly (readonly [url: string, shown: string])[] = [
    ["http://host:8086", "http://host:8086"],
    ["http://ann@host:8086/x?y=1", "http://ann@host:8086/x?y=1"],
    ["http://ann:pw@host:8086/x", "http://ann:[REDACTED]@host:8086/x"],
    ["http://ann:p/w#@?@host:8086", "http://ann:[REDACTED]@host:8086"],
    ["http://:pw@host:8086", "http://:[REDACTED]@host:8086"],
    ["udp://[::1]:8089", "udp://[::1]:8089"],
    ["/query?u=ann&p=pw&db=a", "/query?u=ann&p=[REDACTED]&db=a"],
    ["/query?%70=pw", "/query?p=[REDACTED]"],
    ["/query?P=pw&params=%7B%22p%22:1%7D", "/query?P=[REDACTED]&params=[REDACTED]"],
    ["/query?q=SELECT+v+FROM+cpu", "/query?q=SELECT+v+FROM+cpu"],
    ["/query?q=set+PASSWORD+for+a='x'&db=a", "/query?q=[REDACTED]&db=a"],
    ["/query?q=CREATE+SUBSCRIPTION+'http://a:b@c:1'", "/query?q=[REDACTED]"],
    ["/query?q=%FF%", "/query?q=%FF%"],
  ];
  for (const [url, shown] of cases) assert.equal(redactUrlSecrets(url), shown, url);
});
