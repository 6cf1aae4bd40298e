/** Drives the console in headless Chromium as a user would, through ARIA roles, labels and keys. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { chromium } from "playwright-core";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { findServer } from "../support/real-server.ts";
import { until } from "../support/until.ts";

const axeSource = readFileSync(
  createRequire(import.meta.url).resolve("axe-core/axe.min.js"),
  "utf8",
);
/** A generous timeout that allows for a very busy machine. */
const TIMEOUT_MS = 90_000;

export const desktop = { viewport: { width: 1360, height: 860 } } as const;
export const phone = { viewport: { width: 390, height: 800 }, colorScheme: "dark" } as const;

const program = findServer("chromium");
/**
 * The `skipWithoutBrowser` option for browser tests. With CI=true, a missing browser fails the test
 * instead.
 */
export const skipWithoutBrowser =
  program === undefined && process.env["CI"] !== "true" && "chromium is not installed";

export function startBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: program ?? "chromium", timeout: TIMEOUT_MS });
}

interface Finding {
  readonly id: string;
  readonly impact: string;
  readonly nodes: readonly { readonly html: string }[];
}

export class ConsoleDriver {
  readonly page: Page;
  /** Content security policy violations and uncaught page errors. */
  readonly faults: string[] = [];
  readonly #base: string;

  private constructor(page: Page, base: string) {
    this.page = page;
    this.#base = base;
  }

  /** Opens a browser context. `base` is the console's URL, including the trailing slash. */
  static async of(
    browser: Browser,
    base: string,
    options: BrowserContextOptions = desktop,
  ): Promise<ConsoleDriver> {
    const context = await browser.newContext({ timezoneId: "Europe/Berlin", ...options });
    context.setDefaultTimeout(TIMEOUT_MS);
    const visitor = new ConsoleDriver(await context.newPage(), base);
    await context.exposeFunction("violated", (text: string) => visitor.faults.push(text));
    await context.addInitScript(
      'addEventListener("securitypolicyviolation", (e) => violated(e.violatedDirective))',
    );
    visitor.page.on("pageerror", ({ stack, message }) => visitor.faults.push(stack ?? message));
    return visitor;
  }

  async open(path: string): Promise<void> {
    // The browser would not reload a URL that differs only in its fragment.
    if (path.includes("#")) await this.page.goto("about:blank");
    await this.page.goto(this.#base + path);
    await this.page.locator("h1").waitFor();
  }

  /** Returns the open dialog, or the page body if no dialog is open. */
  async #front(): Promise<Locator> {
    const dialog = this.page.getByRole("dialog");
    return (await dialog.count()) > 0 ? dialog : this.page.locator("body");
  }

  /** Waits until the text is shown. */
  async sees(text: string | RegExp): Promise<void> {
    try {
      await this.page.getByText(text).filter({ visible: true }).first().waitFor();
    } catch {
      assert.fail(
        `${this.page.url()} does not show ${text}:\n${await this.page.locator("body").innerText()}`,
      );
    }
  }

  /** Polls an expression in the page. waitForFunction() needs eval, which the page forbids. */
  async until(expression: string): Promise<void> {
    const explain = async (): Promise<string> => {
      const text = await this.page.locator("body").innerText();
      return `${this.page.url()}: never ${expression}. The page ends:\n${text.slice(-500)}`;
    };
    await until(() => this.page.evaluate(expression), { explain });
  }

  async press(name: string | RegExp): Promise<void> {
    await (await this.#front()).getByRole("button", { name, exact: true }).first().click();
  }

  async follow(name: string | RegExp): Promise<void> {
    await this.page.getByRole("link", { name, exact: true }).first().click();
  }

  /** Fills in the fields of a dialog by their labels and clicks the `action` button. */
  async submit(
    action: string | RegExp,
    fields: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const dialog = this.page.getByRole("dialog");
    for (const [label, text] of Object.entries(fields))
      await dialog.getByLabel(label, { exact: true }).fill(text);
    await dialog.getByRole("button", { name: action, exact: true }).click();
  }

  /** Submits a dialog and waits for it to close. */
  async complete(...given: Parameters<ConsoleDriver["submit"]>): Promise<void> {
    await this.submit(...given);
    const dialog = this.page.getByRole("dialog");
    await dialog
      .waitFor({ state: "detached" })
      .catch(async () => assert.fail(await dialog.innerText()));
  }

  /** Presses a shortcut key once the page's footer lists it with the given label. */
  async key(key: string, label: string): Promise<void> {
    await this.page.locator("footer li", { hasText: label }).first().waitFor();
    await this.page.keyboard.press(key);
  }

  async download(): Promise<Buffer> {
    const [file] = await Promise.all([this.page.waitForEvent("download"), this.press("Download")]);
    return readFileSync(await file.path());
  }

  /** Returns serious accessibility violations found by axe, and any horizontal overflow. */
  async accessibilityProblems(): Promise<string[]> {
    await this.page.evaluate(`window.axe || ${`(() => {${axeSource}\n})()`}, 0`);
    // Check only the first table rows. They are all alike, and hundreds would take seconds.
    const run =
      'axe.run({ exclude: [["tbody > tr:nth-child(n+9)"]] }, { resultTypes: ["violations"] })';
    const findings = await this.page.evaluate<Finding[]>(
      `${run}.then((found) => found.violations)`,
    );
    const serious = findings.filter(({ impact }) => impact === "serious" || impact === "critical");
    const excess = await this.page.evaluate<number>(
      "document.documentElement.scrollWidth - innerWidth",
    );
    const hidden = await this.page.evaluate<string[]>(
      `[...document.querySelectorAll(".menu a, .tabs a")].filter((link) => {
        const { left, right, width } = link.getBoundingClientRect();
        return width === 0 || left < 0 || right > innerWidth;
      }).map((link) => link.textContent)`,
    );
    return [
      ...hidden.map((entry) => `${entry} is not on the screen`),
      ...serious.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
      ...(excess > 0 ? [`${excess} px too wide`] : []),
    ];
  }
}
