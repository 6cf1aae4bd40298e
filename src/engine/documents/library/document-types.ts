/**
 * Types of documents, filters and updates. They help an editor to complete names of fields and
 * operators. Dotted paths ("address.city") are allowed everywhere and take any value.
 */
import type { Decimal128, ObjectId } from "./values.ts";

/** A document of an untyped bucket. */
export type AnyDocument = Record<string, unknown>;

/** The _id of documents: an ObjectId, unless their type says otherwise. */
export type IdOf<T> = "_id" extends keyof T ? Exclude<T["_id" & keyof T], undefined> : ObjectId;

/** A document as it is stored: it has an _id. */
export type Stored<T> = T & { readonly _id: IdOf<T> };

/** A document to insert. Without an _id it gets an ObjectId. */
export type NewDocument<T> = "_id" extends keyof T
  ? [ObjectId] extends [T["_id" & keyof T]]
    ? Without<T, "_id"> & { readonly _id?: T["_id" & keyof T] }
    : T
  : T & { readonly _id?: unknown };

/** A replacement document. It keeps the _id of the document that it replaces. */
export type Replacement<T> = "_id" extends keyof T
  ? Without<T, "_id"> & { readonly _id?: T["_id" & keyof T] }
  : NewDocument<T>;

/** Like Omit, but distributes over the members of a union. */
type Without<T, Name extends PropertyKey> = T extends unknown ? Omit<T, Name> : never;

/** Fields of embedded documents: "address.city", "items.0.price". */
interface Paths {
  readonly [path: `${string}.${string}`]: unknown;
}

/** Numbers of all types are compared by their value. */
type Comparable<V> =
  | V
  | (V extends AnyNumber ? AnyNumber : never)
  | (V extends ObjectId ? BsonPackageId : never);
type AnyNumber = number | bigint | Decimal128;

/** An ObjectId of the `bson` package. */
interface BsonPackageId {
  readonly _bsontype: "ObjectId";
  toHexString(): string;
}

/** The element type of an array field. A condition matches the array if it matches any element. */
type Element<V> = V extends readonly (infer Item)[] ? Item : never;
type Matched<V> = Comparable<Exclude<V, undefined>> | Comparable<Element<V>> | null;
type Pattern<V> = string extends V | Element<V> ? RegExp : never;

/** Conditions on one field. */
export interface Operators<V> {
  readonly $eq?: Matched<V>;
  readonly $ne?: Matched<V>;
  readonly $gt?: Matched<V>;
  readonly $gte?: Matched<V>;
  readonly $lt?: Matched<V>;
  readonly $lte?: Matched<V>;
  readonly $in?: readonly (Matched<V> | Pattern<V>)[];
  readonly $nin?: readonly (Matched<V> | Pattern<V>)[];
  readonly $not?: Operators<V> | RegExp;
  readonly $exists?: boolean;
  readonly $type?: string | number | readonly (string | number)[];
  readonly $regex?: string | RegExp;
  /** Flags of $regex, such as "i". */
  readonly $options?: string;
  readonly $mod?: readonly [divisor: number, remainder: number];
  readonly $size?: number;
  readonly $all?: readonly unknown[];
  readonly $elemMatch?: object;
  readonly $bitsAllSet?: Bits;
  readonly $bitsAnySet?: Bits;
  readonly $bitsAllClear?: Bits;
  readonly $bitsAnyClear?: Bits;
  /** A shape, such as `{ $geometry: polygon }` or `{ $centerSphere: [point, radians] }`. */
  readonly $geoWithin?: object;
  readonly $geoIntersects?: { readonly $geometry: object };
  /** Sorts by the distance from a point. It needs a geospatial index. */
  readonly $near?: Near;
  readonly $nearSphere?: Near;
  /** Limits of `$near` with a pair of coordinates. */
  readonly $minDistance?: number;
  readonly $maxDistance?: number;
}

/** A pair of coordinates, or a GeoJSON point with distances in meters. */
type Near =
  | readonly number[]
  | { readonly $geometry: object; readonly $minDistance?: number; readonly $maxDistance?: number };

type Bits = number | bigint | Uint8Array | readonly number[];

/** The condition on a field: a value to match, a regular expression, or operators. */
export type Condition<V> = Matched<V> | Pattern<V> | Operators<V>;

type FieldConditions<T> = { readonly [Name in keyof T]?: Condition<T[Name]> };

/** Conditions on the whole document. */
interface DocumentConditions<T> {
  readonly $and?: readonly Filter<T>[];
  readonly $or?: readonly Filter<T>[];
  readonly $nor?: readonly Filter<T>[];
  readonly $expr?: unknown;
  readonly $jsonSchema?: object;
  /** Searches the fields of the bucket's text index. */
  readonly $text?: {
    readonly $search: string;
    readonly $language?: string;
    readonly $caseSensitive?: boolean;
    readonly $diacriticSensitive?: boolean;
  };
  readonly $comment?: string;
}

/** A query filter in MongoDB's query language. */
export type Filter<T> = FieldConditions<Stored<T>> & DocumentConditions<T> & Paths;

type Fields<T> = { readonly [Name in keyof T]?: T[Name] } & Paths;
/** Maps the fields of `T` that can hold a `Kind` to the operator's `Argument` type. */
type OfKind<T, Kind, Argument> = {
  readonly [
    Name in keyof T as Kind extends Exclude<T[Name], undefined | null>
      ? Name
      : Exclude<T[Name], undefined | null> extends Kind
        ? Name
        : never
  ]?: Argument;
} & Paths;
type Numbers<T> = OfKind<T, AnyNumber, AnyNumber>;
type ArrayFields<T> = {
  readonly [
    Name in keyof T as Exclude<T[Name], undefined | null> extends readonly unknown[]
      ? Name
      : unknown extends T[Name]
        ? Name
        : never
  ]?: unknown;
} & Paths;

/** MongoDB's update operators. */
export interface UpdateOperators<T> {
  readonly $set?: Fields<T>;
  /** Sets fields only if the update inserts the document (upsert). */
  readonly $setOnInsert?: Fields<Stored<T>>;
  readonly $unset?: { readonly [Name in keyof T]?: unknown } & Paths;
  readonly $inc?: Numbers<T>;
  readonly $mul?: Numbers<T>;
  readonly $min?: Fields<T>;
  readonly $max?: Fields<T>;
  readonly $currentDate?: {
    readonly [Name in keyof T]?: true | { readonly $type: "date" | "timestamp" };
  } & Paths;
  readonly $rename?: { readonly [Name in keyof T]?: string } & { readonly [path: string]: string };
  readonly $push?: ArrayFields<T>;
  readonly $addToSet?: ArrayFields<T>;
  readonly $pull?: ArrayFields<T>;
  readonly $pullAll?: ArrayFields<T>;
  readonly $pop?: ArrayFields<T>;
  readonly $bit?: Fields<Record<string, unknown>>;
}

/** Update operators, or a pipeline of stages such as $set, $unset and $replaceWith. */
export type Update<T> = UpdateOperators<T> | readonly object[];

/**
 * Maps fields to a sort direction or an index kind. Use a Map to keep the order of fields with
 * numeric names.
 */
export type FieldOrder<T, V> =
  | ({ readonly [Name in keyof Stored<T>]?: V } & { readonly [path: string]: V })
  | ReadonlyMap<string, V>;

/** 1: ascending, -1: descending. `{ $meta: "textScore" }` puts the best match of $text first. */
export type Sort<T> = FieldOrder<T, 1 | -1 | { readonly $meta: string }>;

/** Fields to include (1) or exclude (0). Any other value is an expression for a computed field. */
export type Projection<T> = { readonly [Name in keyof Stored<T>]?: unknown } & {
  readonly [path: string]: unknown;
};
