/**
 * Measures the web console with many events. --events 1000000 --seconds 30 --only overview
 *
 * "First content" is the time from requesting a page with an empty cache until its data is on
 * screen, while the workload of test/console/shop.ts runs. The polling cost is the server's
 * processor time with the page open, minus the lower of the baselines measured before and after.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { Browser } from "playwright-core";
import { shopPages } from "../test/console/shop-pages.ts";
import { startShop } from "../test/console/shop.ts";
import type { Shop } from "../test/console/shop.ts";
import { startBrowser, ConsoleDriver } from "../test/console/console-driver.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { markdownTable } from "./support/results.ts";

const polling = ["", "topic?topic=emails", "groups", "dead-letters", "nodes"];
/** The number of consoles open at once, so that their cost stands out from other server work. */
const CONSOLES = 3;
/** The time allowed for the browser to start the processes of a new tab. */
const TAB_MS = 1_000;

/** Returns the time to first content in ms, measured in the page to exclude the driver's delay. */
async function firstContent(browser: Browser, shop: Shop, path: string): Promise<number> {
  const visitor = await ConsoleDriver.of(browser, shop.server.url("/console/"));
  await visitor.page.addInitScript(`new MutationObserver(() => {
    const isThere = document.querySelector("main :is(tbody tr, dd, .empty, .state, canvas)");
    if (isThere) window.shownAt ??= performance.now();
  }).observe(document, { childList: true, subtree: true })`);
  await sleep(TAB_MS);
  await visitor.open(path);
  await visitor.until("window.shownAt");
  const ms = await visitor.page.evaluate("window.shownAt");
  await visitor.page.context().close();
  return Number(ms);
}

/** Returns the server's processor usage over the given period, in percent of a core. */
async function load({ server }: Shop, seconds: number): Promise<number> {
  const ticks = (): number => {
    const fields =
      readFileSync(`/proc/${server.pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
    return Number(fields[11]) + Number(fields[12]);
  };
  const before = ticks();
  await sleep(seconds * 1000);
  return (ticks() - before) / seconds;
}

async function pollingCost(
  browser: Browser,
  shop: Shop,
  [path, seconds]: readonly [string, number],
): Promise<number> {
  const before = await load(shop, seconds);
  const base = shop.server.url("/console/");
  const visitors = await Promise.all(
    Array.from({ length: CONSOLES }, () => ConsoleDriver.of(browser, base)),
  );
  for (const visitor of visitors) await visitor.open(path);
  // Wait for the initial page load, which must not count as polling.
  await sleep(3 * TAB_MS);
  const meanwhile = await load(shop, seconds);
  for (const { page } of visitors) await page.context().close();
  return (meanwhile - Math.min(before, await load(shop, seconds))) / CONSOLES;
}

/** Waits until the server has counted its pending events, which it does once after starting. */
async function untilCounted({ server }: Shop): Promise<void> {
  for (;;) {
    const answer = await fetch(server.url("/api/v1/timeline"));
    if (((await answer.json()) as { readonly complete: boolean }).complete) return;
  }
}

if (process.argv[1] === import.meta.filename) {
  const options = {
    events: { type: "string", default: "1000000" },
    seconds: { type: "string", default: "30" },
    only: { type: "string" },
  } as const;
  const { values } = parseArgs({ options });
  console.log(`${formatMachine(describeMachine())}; ${values.events} events\n`);
  const shop = await startShop(Number(values.events));
  const browser = await startBrowser();
  try {
    await untilCounted(shop);
    const rows = [["page", "first content, ms", "polling, % of a core"]];
    for (const { path } of shopPages(shop.deadId)) {
      const name = path.slice(0, 40) || "overview";
      if (values.only?.split(",").includes(name) === false) continue;
      const times: number[] = [];
      for (let turn = 0; turn < 3; turn++) times.push(await firstContent(browser, shop, path));
      const cost = polling.includes(path)
        ? await pollingCost(browser, shop, [path, Number(values.seconds)])
        : undefined;
      rows.push([name, formatMeasurement(median(times)), cost?.toFixed(1) ?? ""]);
    }
    console.log(markdownTable(rows));
  } finally {
    await browser.close();
    await shop.stop();
  }
}
