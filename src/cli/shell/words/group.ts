/** Implements the `group` command, which shows a group's limits, webhook and blocked keys. */
import type { BlockedKey } from "../../../engine/events/key-order-api.ts";
import type { Page } from "../../../engine/events/page.ts";
import type { WebhookInfo } from "../../../engine/webhooks/webhook.ts";
import type { GroupResponse } from "../responses.ts";
import type { ParsedArguments } from "../arguments.ts";
import { countColumn, printList, textColumn, formatOptional } from "../columns.ts";
import { ignoreForbiddenOrNotFound } from "../failures.ts";
import { apiPath } from "../shell-http-client.ts";
import { fetchPages } from "../fetch-pages.ts";
import type { CommandContext } from "../session.ts";
import { formatNameValueLines } from "../table.ts";

export async function group(run: CommandContext, given: ParsedArguments): Promise<void> {
  const path = apiPath`topics/${given.required("topic")}/groups/${given.required("group")}`;
  if (run.format === "table") await printSettings(run, await run.get<GroupResponse>(path));
  await printList<BlockedKey>(run, {
    pages: fetchPages(given, (query) => run.get<Page<BlockedKey>>(`${path}/blocked-keys`, query)),
    columns: [
      textColumn("blocked key", (row) => row.key),
      textColumn("dead letter", (row) => row.id),
      countColumn("waiting", (row) => row.waiting),
    ],
    empty: "No key is blocked",
  });
}

async function printSettings(
  run: CommandContext,
  { topic, group: name, limits = {} }: GroupResponse,
) {
  const listing = run.get<{ webhooks: WebhookInfo[] }>(apiPath`webhooks`);
  const { webhooks = [] } = (await listing.catch(ignoreForbiddenOrNotFound)) ?? {};
  const webhook = webhooks.find((each) => each.topic === topic && each.group === name);
  const facts = [
    ["limits", Object.keys(limits).length === 0 ? "none" : JSON.stringify(limits)],
    ["webhook", formatOptional(webhook, ({ url, status }) => `${url}, ${status}`)],
    ["headers", webhook?.headerNames?.join(", ") ?? ""],
  ] as const;
  await run.screen.print([...formatNameValueLines(facts.filter(([, text]) => text !== "")), ""]);
}
