/** The interface of a remote transaction for its function: see remote-transaction.ts. */
import type { DeliveryRef } from "../engine/events/events-scope-api.ts";
import type {
  AnyEventInput,
  EventSelector,
  NackOptions,
  PublishOptions,
} from "../engine/events/events-api.ts";
import type { BucketApi } from "../engine/documents/library/bucket-api.ts";
import type { AnyDocument } from "../engine/documents/library/document-types.ts";
import type { KeysApi } from "../engine/keys/keys-api.ts";
import type { ZMapApi } from "../engine/keys/zmap-api.ts";

/**
 * Events in a remote transaction. They are checked at once, and changed at commit: the result is
 * known only then.
 */
export interface RemoteTransactionEvents {
  /** An event whose id was published before is not stored, unless the options say otherwise. */
  publish(event: AnyEventInput, options?: PublishOptions): Promise<void>;
  cancel(selector: EventSelector): Promise<void>;
  reschedule(selector: EventSelector, at: number): Promise<void>;
  /**
   * The event is acknowledged if the transaction commits, and only then: so its writes happen
   * exactly once. If the delivery was revoked, the transaction fails with NOT_FOUND.
   */
  ack(delivery: DeliveryRef): Promise<void>;
  /** EventDelivery.nack(), likewise. */
  nack(delivery: DeliveryRef, error?: string, options?: NackOptions): Promise<void>;
  /** EventDelivery.postpone(), likewise. */
  postpone(delivery: DeliveryRef, delayMs: number): Promise<void>;
}

/** The operations of a remote transaction. It is atomic and reads its own writes. */
export interface RemoteTransaction {
  /** Events in the user's home namespace, "global" by default. */
  readonly events: RemoteTransactionEvents;
  eventsIn(namespace: string): RemoteTransactionEvents;
  /** The keys of a namespace; default: the user's home. */
  keys(namespace?: string): KeysApi;
  /** The ordered map of a namespace; default: the user's home. */
  zmap(namespace?: string): Omit<ZMapApi, "watch">;
  /** A bucket of documents in a namespace; default: the user's home. */
  bucket<T extends object = AnyDocument>(
    name: string,
    namespace?: string,
  ): Omit<BucketApi<T>, "watch">;
}
