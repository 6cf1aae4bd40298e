/** Lists every console page of the shop database, with a text that appears once it has loaded. */
import { htmlInjectionProbe } from "./shop.ts";

export interface ShopPage {
  readonly path: string;
  readonly shows: string | RegExp;
  /** The name of the page's screenshot in the docs. */
  readonly picture?: string;
}

const query = new URLSearchParams({
  q: "SELECT mean(usage) FROM cpu\nWHERE $range\nGROUP BY time(2m), host",
});
const named = encodeURIComponent(htmlInjectionProbe);

/** Returns the pages. `deadId` is the id of a dead letter in the topic "emails". */
export function shopPages(deadId: string): readonly ShopPage[] {
  return [
    { path: "", shows: /mailer on emails is .* behind/, picture: "overview" },
    { path: "topics", shows: "reminders" },
    { path: "topic?topic=emails", shows: /user-\d+@example/, picture: "topic" },
    { path: "topic?topic=emails&tab=waiting&axis=linear", shows: "to be retried" },
    { path: "topic?topic=emails&tab=live", shows: /Fell due|Attempt \d/ },
    { path: "topic?topic=emails&tab=settings", shows: "Ack timeout" },
    { path: "search?filter=region%3Deu", shows: /user-\d+@example/ },
    { path: `event?topic=emails&id=${deadId}`, shows: /^Dead letter in mailer/, picture: "event" },
    {
      path: `event?topic=exports&id=${named}`,
      shows: `${htmlInjectionProbe}=${htmlInjectionProbe}`,
    },
    { path: "event?topic=emails&id=welcome-1x", shows: "has no event with this id" },
    { path: "jobs", shows: "Due later" },
    { path: "batches", shows: "No batches" },
    { path: "workflows", shows: "No runs match" },
    { path: "groups", shows: "billing" },
    {
      path: "group?topic=emails&group=mailer",
      shows: /Every attempt fails|wait for the next attempt/,
    },
    { path: "dead-letters", shows: /user-\d+@example/ },
    {
      path: "schedules?of=exports&name=partner-feed",
      shows: "Berlin (yours)",
      picture: "schedules",
    },
    { path: `series?db=telemetry#${query}`, shows: "cpu host=worker-1 mean", picture: "series" },
    { path: `series?db=telemetry&view=table#${query}`, shows: "cpu host=api-1" },
    { path: "alerts?db=telemetry", shows: "telemetry has no rules" },
    { path: `keys?key=${named}`, shows: "Download" },
    { path: "keys?prefix=customer:&key=customer:1", shows: "Customer 1" },
    { path: "maps", shows: htmlInjectionProbe },
    { path: "documents?bucket=customers&id=3", shows: '"name": "Customer 3"' },
    { path: "documents?bucket=notes", shows: htmlInjectionProbe },
    { path: "activity", shows: "Audit log" },
    { path: "queries", shows: "There are none." },
    { path: "users?user=default", shows: "May do everything" },
    { path: "nodes", shows: "Event loop delay" },
  ];
}
