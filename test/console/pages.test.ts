/**
 * Visits every console page on a server with a million events, ten schedules and failing workers.
 * With CONSOLE_PICTURES=docs/pictures it also takes the screenshots for the docs.
 */
import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import type { Browser } from "playwright-core";
import { consoleFolder } from "../../tools/bundle-console.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { shopPages } from "./shop-pages.ts";
import { startShop } from "./shop.ts";
import type { Shop } from "./shop.ts";
import {
  desktop,
  phone,
  skipWithoutBrowser,
  startBrowser,
  ConsoleDriver,
} from "./console-driver.ts";

const pictures = process.env["CONSOLE_PICTURES"];

test("the console is less than 200 kB, compressed with gzip", () => {
  const folder = join(projectRoot, consoleFolder);
  const sizes = readdirSync(folder)
    .filter((name) => name.endsWith(".gz"))
    .map((name) => statSync(join(folder, name)).size);
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  assert.ok(bytes > 50_000 && bytes < 200_000, `${bytes} bytes`);
});

describe("with a million events", { skip: skipWithoutBrowser }, () => {
  let [shop, browser]: [Shop?, Browser?] = [];
  before(async () => {
    shop = await startShop(1_000_000);
    browser = await startBrowser();
  });
  after(async () => {
    await browser?.close();
    await shop?.stop();
  });

  for (const [name, screen] of Object.entries({ desktop, phone })) {
    test(`each page obeys the content security policy, is accessible and escapes HTML: ${name}`, async () => {
      assert.ok(shop && browser);
      const visitor = await ConsoleDriver.of(browser, shop.server.url("/console/"), screen);
      const { page, faults } = visitor;
      for (const { path, shows, picture } of shopPages(shop.deadId)) {
        await visitor.open(path);
        await visitor.sees(shows);
        await visitor.until('!document.querySelector(".loading")');
        const problems = await page.getByRole("alert").allInnerTexts();
        const isMarkup = await page.evaluate('window.wasRun || !!document.querySelector("img")');
        const found = [
          ...problems,
          ...(isMarkup ? ["markup"] : []),
          ...(await visitor.accessibilityProblems()),
        ];
        faults.push(...found.map((fault) => `${path}: ${fault}`));
        if (pictures === undefined || picture === undefined || name === "phone") continue;
        await visitor.until('!document.body.innerText.includes("still counting")');
        await page.screenshot({ path: join(pictures, `console-${picture}.png`) });
      }
      assert.deepEqual(faults, []);
      await page.close();
    });
  }

  test("a list loads more rows on scrolling, and renders only those near the viewport", async () => {
    assert.ok(shop && browser);
    const visitor = await ConsoleDriver.of(browser, shop.server.url("/console/"));
    await visitor.open("topic?topic=emails&from=%2B1d");
    const rows = "document.querySelector('table[aria-label=Events]')?.ariaRowCount";
    await visitor.until(`scrollTo(0, 1e9), ${rows} > 600`);
    await visitor.page.locator('tr[aria-rowindex="500"]').waitFor({ state: "attached" });
    assert.equal(await visitor.page.locator("[data-row]").count(), 200);
  });
});
