/** A scripted stand-in for a language model. Replace it with a call of your own. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Model } from "./agent.ts";

const WORD_MS = Number(process.env.WORD_MS ?? 300);

export const model: Model = async ({ messages, signal, onText }) => {
  const say = async (text: string) => {
    for (const word of text.split(" ")) {
      onText(`${word} `);
      await sleep(WORD_MS, undefined, { signal });
    }
  };
  const input = /\d+/.exec(messages[0].text)?.[0] ?? "17";
  const [order, refund] = messages.filter(({ role }) => role === "tool");
  if (order === undefined) {
    await say("Let me look up the order.");
    return { tool: "findOrder", input };
  }
  if (refund === undefined) {
    await say(`${order.text} A refund needs approval.`);
    return { tool: "refund", input };
  }
  await say(`${refund.text} Thank you for waiting.`);
  return undefined;
};
