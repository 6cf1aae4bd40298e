/** A subscriber for the events model that records its deliveries. */
import type { SubscribeRequest } from "../../src/models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../src/models/events/events-model.ts";
import type { Delivery, GroupMember, Subscriber } from "../../src/models/events/groups/group.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { waitForIdle } from "./engine-fixture.ts";

const defaults: SubscribeRequest = {
  topic: "t",
  group: "g",
  partition: undefined,
  from: "earliest",
  replay: false,
  credits: 100,
  subscriptionId: undefined,
  batchSize: 1,
  handlers: 1,
  heldIds: undefined,
};

export class ModelInbox implements Subscriber {
  readonly deliveries: Delivery[] = [];
  readonly reasons: string[] = [];
  /** The reason given for each revoked delivery. */
  readonly revocations: string[] = [];
  /** The return value of deliver(). Set it to false to simulate a full socket. */
  hasCapacity = true;
  readonly #shown: string[] = [];

  deliver(delivery: Delivery): boolean {
    this.deliveries.push(delivery);
    const ids = delivery.events.map((event) => decodeEvent(event).id).join("+");
    this.#shown.push(`${ids}@${delivery.attempt}`);
    return this.hasCapacity;
  }

  revoked(_delivery: Delivery, reason: string): void {
    this.revocations.push(reason);
  }

  ended(reason: string): void {
    this.reasons.push(reason);
  }

  /** Returns the deliveries since the last call as a space-separated list of "ids@attempt". */
  take(): string {
    return this.#shown.splice(0).join(" ");
  }

  /** Returns the id of the nth delivery since the inbox was created, counting from 0. */
  idOf(nth: number): string {
    return this.deliveries[nth]?.deliveryId ?? `none-${nth}`;
  }
}

/** Subscribes to topic "t" in group "g" and waits for the ready events to be delivered. */
export async function subscribeInbox(
  model: EventsModel,
  request: Partial<SubscribeRequest> = {},
): Promise<{ readonly inbox: ModelInbox; readonly member: GroupMember }> {
  const inbox = new ModelInbox();
  const member = await model.consumers.subscribe({ ...defaults, ...request }, inbox);
  await waitForIdle();
  return { inbox, member };
}
