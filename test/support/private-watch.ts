/** Records the deliveries of a subscription without a group, and the id for resuming it. */
import type {
  EncodedDelivery,
  EncodedSubscribeOptions,
} from "../../src/engine/events/encoded-events.ts";
import type { EngineFixture } from "./engine-fixture.ts";

const placesOf = ({ events }: EncodedDelivery): string => {
  return events.map(({ partition, offset }) => `${partition}/${offset}`).join();
};

/** Subscribes without a group, and returns the first `count` deliveries and their resume id. */
export async function watchWithoutGroup(
  db: EngineFixture,
  options: Partial<EncodedSubscribeOptions> = {},
  count = Number.POSITIVE_INFINITY,
): Promise<{ readonly got: readonly string[]; readonly resumeId: string }> {
  const sent: { readonly what: string; readonly resumeId: string | undefined }[] = [];
  const subscription = await db.events.subscribeEncoded(
    { topic: "t", batchSize: 1, ...options },
    {
      deliver: (delivery) => {
        const resumeId = subscription.resumeId(delivery.deliveryId);
        return sent.push({ what: placesOf(delivery), resumeId }) > 0;
      },
      ended: () => {},
    },
  );
  const atFirst = subscription.resumeId();
  await db.waitForIdle();
  await subscription.close();
  const got = sent.slice(0, count);
  const resumeId = got.length === 0 ? atFirst : got.at(-1)?.resumeId;
  return { got: got.map(({ what }) => what), resumeId: resumeId ?? "" };
}
