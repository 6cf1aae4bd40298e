/** A database whose webhooks post to a fake receiver. */
import type { TestContext } from "node:test";
import type {
  WebhookSender,
  WebhookHttpRequest,
  WebhookHttpResponse,
  WebhookDefinitionInput,
} from "../../src/engine/webhooks/webhook.ts";
import { EngineFixture } from "./engine-fixture.ts";

export const unrestrictedCaller = { namespace: "global", account: undefined };
export const webhookName = { topic: "t", group: "g" };
export const url = "https://a.example/hook/7?token=x";

export class FakeWebhookReceiver implements WebhookSender {
  readonly posts: WebhookHttpRequest[] = [];
  /** The responses to the next posts. Once they are used up, posts get status 204. */
  readonly answers: (Partial<WebhookHttpResponse> | Error | "none")[] = [];
  host = "a.example";

  refusalOf({ host }: URL): string | undefined {
    return host === this.host ? undefined : `${host} is not allowed`;
  }

  async post(post: WebhookHttpRequest): Promise<WebhookHttpResponse> {
    this.posts.push(post);
    const answer = this.answers.shift();
    if (answer instanceof Error) throw answer;
    if (answer !== "none") return { status: 204, text: "", retryAfter: undefined, ...answer };
    return new Promise((_, reject) => post.signal.addEventListener("abort", reject));
  }

  /** Returns "id/attempt" for each post received since the last call. */
  take(): string[] {
    const bodies = this.posts.splice(0).map(({ body }) => JSON.parse(body.toString()));
    return bodies.map(({ id, attempt }) => `${id}/${attempt}`);
  }
}

export async function startWebhookFixture(t: TestContext) {
  const db = await EngineFixture.start(t, { topic: { maxAttempts: 4 } });
  const receiver = new FakeWebhookReceiver();
  db.engine.webhooks.start(receiver);
  const put = (more: Partial<WebhookDefinitionInput> = {}) => {
    return db.engine.webhooks.put(unrestrictedCaller, webhookName, { url, ...more });
  };
  const publish = async (id: string): Promise<void> => {
    await db.publish(id);
    await db.advance(100);
  };
  return { db, receiver, put, publish };
}
