/** Tests access to the console: proxies, logins, permissions and cross-site requests. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, test } from "node:test";
import type { TestContext } from "node:test";
import type { Browser } from "playwright-core";
import { consoleServer } from "./console-server.ts";
import { skipWithoutBrowser, startBrowser, ConsoleDriver } from "./console-driver.ts";

/** Starts the server and returns its origin. */
async function serve(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function logIn(visitor: ConsoleDriver, user: string, password: string): Promise<void> {
  await visitor.page.getByLabel("User").fill(user);
  await visitor.page.getByLabel("Password").fill(password);
  await visitor.press("Log in");
}

describe("access to the console", { skip: skipWithoutBrowser }, () => {
  let browser: Browser;
  before(async () => (browser = await startBrowser()));
  after(() => browser.close());

  const event = { topic: "mail", id: "a", in: 86_400_000, payload: "secret text" };
  const buttons = (visitor: ConsoleDriver) =>
    visitor.page.getByRole("main").getByRole("button").allInnerTexts();

  test("behind a path prefix: login, per-operation permissions and an unresponsive server", async (t) => {
    const own = await consoleServer(browser, { password: "long" });
    t.after(() => own.stop());
    const { server, db, command } = own;
    await db.events.publish(event);
    await db.series("home").createDatabase();
    await command("ACL", "SETUSER", "eye", "on", ">look", "+@observe", "~*");
    let isUp = true;
    const proxy = await serve(t, (asked, answer) => {
      const { url = "", method, headers } = asked;
      if (!isUp || !url.startsWith("/ops/db/"))
        return void answer.writeHead(isUp ? 404 : 502).end();
      const passed = request(
        server.url(url.slice("/ops/db".length)),
        { method, headers },
        (got) => {
          got.pipe(answer.writeHead(got.statusCode ?? 502, got.headers));
        },
      );
      asked.pipe(passed.on("error", () => answer.destroy()));
    });
    const visitor = await ConsoleDriver.of(browser, `${proxy}/ops/db/console/`);
    await visitor.open("event?topic=mail&id=a");
    assert.deepEqual(await visitor.accessibilityProblems(), []);
    await logIn(visitor, "eye", "wrong");
    await visitor.page.getByRole("alert").waitFor();
    await logIn(visitor, "eye", "look");
    await visitor.sees(/^Due in/);
    assert.deepEqual(await buttons(visitor), ["Copy link"]);
    assert.doesNotMatch(await visitor.page.locator("body").innerText(), /secret text|Users/);

    await visitor.press("Log out");
    await logIn(visitor, "", "long");
    await visitor.sees("secret text");
    await visitor.follow("Time series");
    await visitor.sees("No measurement.");
    await visitor.page.goBack();
    await visitor.sees("secret text");
    isUp = false;
    await visitor.sees(/^No answer for/);
    await visitor.sees("secret text");
    isUp = true;
    await visitor.sees("Live");
    assert.deepEqual(visitor.faults, []);
    await visitor.page.close();
  });

  test("the server enforces read-only mode and rejects cross-site requests", async (t) => {
    const own = await consoleServer(browser, { flags: ["--console", "read-only"] });
    t.after(() => own.stop());
    const { visitor, server, db } = own;
    await db.events.publish(event);
    await db.series("home").createDatabase();
    await visitor.open("event?topic=mail&id=a");
    await visitor.sees("Read only");
    await visitor.sees("secret text");
    assert.deepEqual(await buttons(visitor), [
      "Copy link",
      "Copy as curl",
      "Text",
      "Hex",
      "Download",
    ]);
    const cancel =
      'fetch("../api/v1/topics/mail/events/a", { method: "DELETE" }).then((r) => r.status)';
    assert.equal(await visitor.page.evaluate(cancel), 403);

    const other = await browser.newPage();
    await other.goto(await serve(t, (_asked, answer) => answer.end("Another site")));
    const ask = (path: string, init = "{}") => {
      return other.evaluate(
        `fetch("${server.url(path)}", ${init}).then((r) => r.text(), () => "")`,
      );
    };
    const post = '{ method: "POST", mode: "no-cors" }';
    const answers = [
      await ask("/api/v1/topics"),
      await ask("/query?q=SHOW+DATABASES"),
      await ask("/query?q=DROP+DATABASE+home", post),
      await ask("/api/v1/topics/mail/pause", post),
    ];
    assert.doesNotMatch(answers.join(), /mail|home/);
    assert.equal((await db.series("home").query("SHOW DATABASES"))[0]?.rows.length, 1);
    assert.equal((await db.events.listTopics())[0]?.paused, false);
    await other.close();
  });
});
