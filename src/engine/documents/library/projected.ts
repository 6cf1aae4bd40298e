/** The type of a document after a projection. */
import type { Stored } from "./document-types.ts";

/**
 * What a query with the projection `P` returns. Its type keeps all fields of `T`, so that it can be
 * used as a whole document. Assign it to a `Projected` to allow only the fields that it really has.
 */
export type ProjectionResult<T, P> = Stored<T> & Projected<T, P>;

/**
 * A document of type `T` after the projection `P`. Computed fields are `unknown`. It is the whole
 * document if the bucket has no type, or if `P` is not known exactly, as in `{ name: number }`.
 */
export type Projected<T, P> = string extends keyof T | keyof P
  ? Stored<T>
  : [PathsWithEffect<P, "vague">] extends [never]
    ? T extends unknown
      ? Flat<Kept<Stored<T>, P> & Added<P>>
      : never
    : Stored<T>;

/**
 * Classifies the effect of a projection value on its field. "vague" means that the type does not
 * determine the effect.
 */
type Effect<V> = 0 extends 1 & V
  ? "vague"
  : [V] extends [0 | false]
    ? "exclude"
    : [Extract<0 | false | undefined, V>] extends [never]
      ? OtherEffect<V>
      : "vague";

type OtherEffect<V> = V extends number | true
  ? "include"
  : V extends { readonly $slice: number | readonly [number, number] }
    ? "slice"
    : V extends { readonly $meta: string }
      ? "meta"
      : V extends { readonly $elemMatch: unknown }
        ? "element"
        : V extends object
          ? [Extract<keyof V, `$${string}`>] extends [never]
            ? V extends readonly unknown[]
              ? "compute"
              : "vague"
            : "compute"
          : "compute";

/** The paths of `P` whose effect is one of `Wanted`. */
type PathsWithEffect<P, Wanted> = {
  [Path in keyof P]-?: Effect<P[Path]> extends Wanted ? Path : never;
}[keyof P] &
  string;

type Kept<D, P> =
  IsInclusion<P> extends true
    ? PickPaths<
        D,
        | Exclude<"_id", PathsWithEffect<P, "exclude" | "compute">>
        | PathsWithEffect<P, "include" | "slice">
      > &
        Partial<PickPaths<D, PathsWithEffect<P, "element">>>
    : OmitPaths<D, PathsWithEffect<P, "exclude" | "meta">>;

/** `_id: 1` makes an inclusion only if no other field is excluded. */
type IsInclusion<P> = [Exclude<PathsWithEffect<P, "exclude">, "_id">] extends [never]
  ? [PathsWithEffect<P, "include" | "compute" | "element">] extends [never]
    ? false
    : true
  : false;

type Added<P> = { [Path in PathsWithEffect<P, "compute"> as Head<Path>]: unknown } & {
  [Path in PathsWithEffect<P, "meta">]: number;
};

type Head<Path> = Path extends `${infer Name}.${string}` ? Name : Path;
type Tail<Path, Name> = Path extends `${Name & string}.${infer Rest}` ? Rest : never;

type PickPaths<V, Path> = V extends readonly (infer Item)[]
  ? "$" extends Path
    ? V
    : PickPaths<Item, Path>[]
  : V extends object
    ? string extends keyof V
      ? V
      : {
          [Name in keyof V as Name extends Head<Path> ? Name : never]: Name extends Path
            ? V[Name]
            : PickPaths<V[Name], Tail<Path, Name>>;
        }
    : V;

type OmitPaths<V, Path> = [Path] extends [never]
  ? V
  : V extends readonly (infer Item)[]
    ? OmitPaths<Item, Path>[]
    : V extends object
      ? { [Name in keyof V as Exclude<Name, Path>]: OmitPaths<V[Name], Tail<Path, Name>> }
      : V;

/** Flattens an intersection into one object type, which editors display more readably. */
type Flat<V> = { [Name in keyof V]: V[Name] };
