/**
 * The syntax tree of InfluxQL: the parser builds it, the printer prints it and the executor runs
 * it. Its nodes are plain readonly objects with a `kind`. A parsed tree shares no nodes and never
 * changes.
 *
 * These constructs extend InfluxDB 1.x: joins, merge(), source aliases, IN, BETWEEN, NOT, HAVING,
 * ORDER BY a column, and calendar durations in time().
 */
import type { FieldTypeName } from "../models/series/columns/field-type.ts";

/** Types that a reference can be cast to. */
export type CastType =
  | "float"
  | "integer"
  | "unsigned"
  | "string"
  | "boolean"
  | "field"
  | "anyField"
  | "tag"
  | "time";

/** A whole number in the int64 range. */
export interface IntegerLiteral {
  readonly kind: "integer";
  readonly value: bigint;
}

/** A whole number above the int64 range and within uint64. */
export interface UnsignedLiteral {
  readonly kind: "unsigned";
  readonly value: bigint;
}

export interface NumberLiteral {
  readonly kind: "number";
  readonly value: number;
}

export interface StringLiteral {
  readonly kind: "string";
  readonly value: string;
}

export interface BooleanLiteral {
  readonly kind: "boolean";
  readonly value: boolean;
}

/**
 * A duration. `months` is nonzero only for calendar durations, which are allowed only in time().
 */
export interface DurationLiteral {
  readonly kind: "duration";
  readonly ns: bigint;
  readonly months: number;
}

/** A time in nanoseconds since 1970. It results from reducing a condition, never from parsing. */
export interface TimeLiteral {
  readonly kind: "time";
  readonly ns: bigint;
}

/** A regular expression. `source` is the text between the slashes, with `\/` unescaped. */
export interface RegexLiteral {
  readonly kind: "regex";
  readonly source: string;
}

/** A parenthesized list of names, as in SHOW TAG VALUES … WITH KEY IN (a, b). */
export interface ListLiteral {
  readonly kind: "list";
  readonly values: readonly string[];
}

export type Literal =
  | IntegerLiteral
  | UnsignedLiteral
  | NumberLiteral
  | StringLiteral
  | BooleanLiteral
  | DurationLiteral
  | TimeLiteral
  | RegexLiteral
  | ListLiteral;

/** A field, tag or `time` by name. In a join `name` may be `alias.column`. */
export interface Reference {
  readonly kind: "reference";
  readonly name: string;
  readonly cast: CastType | undefined;
}

/** A function call, including now(). `name` is in lower case. */
export interface Call {
  readonly kind: "call";
  readonly name: string;
  readonly args: readonly Expression[];
}

/** The form `DISTINCT field`, which has no parentheses. */
export interface Distinct {
  readonly kind: "distinct";
  readonly name: string;
}

export interface Wildcard {
  readonly kind: "wildcard";
  readonly type: "field" | "tag" | undefined;
}

export type BinaryOperator =
  | "+"
  | "-"
  | "*"
  | "/"
  | "%"
  | "&"
  | "|"
  | "^"
  | "AND"
  | "OR"
  | "="
  | "!="
  | "=~"
  | "!~"
  | "<"
  | "<="
  | ">"
  | ">=";

export interface BinaryExpression {
  readonly kind: "binary";
  readonly operator: BinaryOperator;
  readonly left: Expression;
  readonly right: Expression;
}

/** An expression in parentheses. */
export interface ParenExpression {
  readonly kind: "parens";
  readonly inner: Expression;
}

/** The expression `NOT condition`. */
export interface NotExpression {
  readonly kind: "not";
  readonly inner: Expression;
}

/** The expression `operand [NOT] IN (literal, …)`. */
export interface InExpression {
  readonly kind: "in";
  readonly operand: Expression;
  readonly items: readonly Expression[];
  readonly isNegated: boolean;
}

/** The expression `operand [NOT] BETWEEN low AND high`. Both bounds are inclusive. */
export interface BetweenExpression {
  readonly kind: "between";
  readonly operand: Expression;
  readonly low: Expression;
  readonly high: Expression;
  readonly isNegated: boolean;
}

/** The tree has no unary minus: a negative number is a literal, and -x becomes (-1 * x). */
export type Expression =
  | Literal
  | Reference
  | Call
  | Distinct
  | Wildcard
  | BinaryExpression
  | ParenExpression
  | NotExpression
  | InExpression
  | BetweenExpression;

/** A source of the form db.rp.name. Omitted parts are "". Either `name` or `regex` is set. */
export interface Measurement {
  readonly kind: "measurement";
  readonly database: string;
  readonly policy: string;
  readonly name: string;
  readonly regex: RegexLiteral | undefined;
  /** The alias given with AS, or "" if there is none. */
  readonly alias: string;
}

export interface Subquery {
  readonly kind: "subquery";
  readonly statement: SelectStatement;
  readonly alias: string;
}

/**
 * "pair" is the join of InfluxDB 0.8: it reads the inputs in time order and emits a row whenever
 * each has supplied one. The other types match rows with equal times and equal `on` tags, except
 * that "asof" takes the latest right row at or before the left row, within the tolerance.
 */
export type JoinType = "pair" | "inner" | "left" | "full" | "asof";

/**
 * A join of two or more sources. Columns are named `alias.column`, and the alias defaults to the
 * measurement name. `a JOIN b JOIN c` nests to the left, but join(a, b, c) and chains of "pair"
 * joins are a single node.
 */
export interface Join {
  readonly kind: "join";
  readonly type: JoinType;
  readonly sources: readonly Source[];
  /**
   * The tags that must be equal. If empty, "pair" uses none, and other joins use the GROUP BY tags.
   */
  readonly on: readonly string[];
  readonly toleranceNs: bigint | undefined;
}

/**
 * merge(a, b) or merge(/re/), which yields one stream named "merged" with a column _orig_series.
 */
export interface Merge {
  readonly kind: "merge";
  readonly sources: readonly Source[];
}

export type Source = Measurement | Subquery | Join | Merge;

/** A selected column. */
export interface Field {
  readonly expression: Expression;
  /** The alias given with AS, or "" if there is none. */
  readonly alias: string;
}

/** A column of ORDER BY. The default is "time". */
export interface SortField {
  readonly name: string;
  readonly isAscending: boolean;
}

export type Fill =
  | { readonly mode: "null" | "none" | "previous" | "linear" }
  | { readonly mode: "number"; readonly value: number | bigint };

/**
 * The destination of INTO. `isSameName` stands for INTO db.rp.:MEASUREMENT, where `name` is "".
 * `splitBy` is the tag of INTO name.[tag], which writes one measurement per tag value.
 */
export interface IntoTarget {
  readonly database: string;
  readonly policy: string;
  readonly name: string;
  readonly isSameName: boolean;
  readonly splitBy?: string;
}

export interface SelectStatement {
  readonly kind: "select";
  readonly fields: readonly Field[];
  readonly into: IntoTarget | undefined;
  readonly sources: readonly Source[];
  readonly condition: Expression | undefined;
  /** The GROUP BY items: references, wildcards, regexes and at most one call of time(). */
  readonly dimensions: readonly Expression[];
  readonly having: Expression | undefined;
  /** The fill() clause. If omitted, empty windows are filled with null. */
  readonly fill: Fill | undefined;
  /** The ORDER BY columns. If empty, rows are ordered by ascending time. */
  readonly orderBy: readonly SortField[];
  /** LIMIT, OFFSET, SLIMIT and SOFFSET are each 0 if omitted. */
  readonly limit: number;
  readonly offset: number;
  readonly slimit: number;
  readonly soffset: number;
  /** The validated zone name from tz(), or undefined for UTC. */
  readonly timeZone: string | undefined;
}

/** The parts that many SHOW statements have in common. */
export interface ShowClauses {
  /** The database named with ON, or "" if there is none. */
  readonly database: string;
  readonly sources: readonly Measurement[];
  readonly condition: Expression | undefined;
  readonly orderBy: readonly SortField[];
  readonly limit: number;
  readonly offset: number;
}

/** A WITH KEY clause: = k, != k, =~ /r/, !~ /r/ or IN (a, b). */
export interface TagKeyFilter {
  readonly operator: "=" | "!=" | "=~" | "!~" | "IN";
  readonly key: StringLiteral | RegexLiteral | ListLiteral;
}

export interface PolicyClauses {
  /** The retention in nanoseconds, 0 for unlimited, or undefined if omitted. */
  readonly durationNs: bigint | undefined;
  readonly replication: number | undefined;
  readonly shardDurationNs: bigint | undefined;
}

export type Privilege = "READ" | "WRITE" | "ALL PRIVILEGES";

interface Plain<K extends string> {
  readonly kind: K;
}

export type ShowStatement =
  | Plain<"show databases">
  | (Plain<"show retention policies"> & { readonly database: string })
  | (Plain<"show measurements"> &
      ShowClauses & {
        /** The clause WITH MEASUREMENT = name or =~ /regex/. */
        readonly filter: Measurement | undefined;
      })
  | (Plain<"show series"> & ShowClauses)
  | (Plain<"show tag keys"> &
      ShowClauses & {
        readonly slimit: number;
        readonly soffset: number;
        readonly filter: TagKeyFilter | undefined;
      })
  | (Plain<"show tag values"> & ShowClauses & { readonly filter: TagKeyFilter })
  | (Plain<"show field keys"> &
      ShowClauses & {
        /** Set for SHOW FIELD TYPES, which lists the types of each field over time. */
        readonly isByTime?: true;
      })
  | (Plain<"show cardinality"> &
      ShowClauses & {
        readonly of: "series" | "measurement" | "tag key" | "tag values" | "field key";
        readonly isExact: boolean;
        readonly dimensions: readonly Expression[];
        /** The WITH KEY clause, which only the cardinality of tag values has. */
        readonly filter: TagKeyFilter | undefined;
      })
  | Plain<"show continuous queries">
  | Plain<"show subscriptions">
  | Plain<"show standing queries">
  | Plain<"show users">
  | (Plain<"show grants"> & { readonly user: string })
  | Plain<"show queries">
  | Plain<"show shards">
  | Plain<"show shard groups">
  | (Plain<"show stats"> & { readonly module: string })
  | (Plain<"show diagnostics"> & { readonly module: string })
  | (Plain<"show rules"> & { readonly database: string })
  | (Plain<"show alerts"> & { readonly database: string })
  | (Plain<"show api keys"> & { readonly database: string })
  | (Plain<"show bindings"> & { readonly database: string });

export type CreateStatement =
  | (Plain<"create database"> & {
      readonly name: string;
      /** The retention policy from the WITH clause, if there is one. */
      readonly policy: (PolicyClauses & { readonly name: string }) | undefined;
    })
  | (Plain<"create retention policy"> & {
      readonly name: string;
      readonly database: string;
      readonly durationNs: bigint;
      readonly replication: number;
      /** The shard duration, or 0 to derive it from the policy's duration. */
      readonly shardDurationNs: bigint;
      readonly isDefault: boolean;
    })
  | CreateContinuousQuery
  | (Plain<"create subscription"> & {
      readonly name: string;
      readonly database: string;
      readonly policy: string;
      readonly mode: "ALL" | "ANY";
      readonly destinations: readonly string[];
      /** The WHERE condition that selects the points to send. If omitted, all points are sent. */
      readonly condition: Expression | undefined;
    })
  | (Plain<"create user"> & {
      readonly name: string;
      readonly password: string;
      readonly isAdmin: boolean;
    })
  | (Plain<"create api key"> & {
      readonly name: string;
      readonly database: string;
      readonly access: "READ" | "WRITE";
      /** The FOR pattern that limits the key to matching measurements, if there is one. */
      readonly pattern: RegexLiteral | undefined;
    })
  | (Plain<"create rules"> & {
      readonly name: string;
      readonly database: string;
      /** The topic of the alerts, or "". */
      readonly topic: string;
      /** The rule file in YAML. */
      readonly text: string;
    })
  | (Plain<"create binding"> & {
      readonly name: string;
      readonly database: string;
      readonly topic: string;
      /** The destination, given as INTO [rp.]measurement. */
      readonly into: IntoTarget;
      /**
       * The event members listed with TAGS and FIELDS. An empty list selects all suitable members.
       */
      readonly tags: readonly string[];
      readonly fields: readonly string[];
    });

export interface CreateContinuousQuery {
  readonly kind: "create continuous query";
  readonly name: string;
  readonly database: string;
  readonly resampleEveryNs: bigint;
  readonly resampleForNs: bigint;
  /**
   * How much past data BACKFILL computes: "all", or a duration in nanoseconds. If omitted, only new
   * data is processed.
   */
  readonly backfill: bigint | "all" | undefined;
  readonly select: SelectStatement;
}

export type AlterStatement =
  | (Plain<"alter retention policy"> &
      PolicyClauses & {
        readonly name: string;
        readonly database: string;
        readonly isDefault: boolean;
      })
  | (Plain<"alter database"> & { readonly name: string; readonly newName: string })
  | (Plain<"alter measurement"> & {
      readonly database: string;
      readonly name: string;
      readonly change: MeasurementChange;
    });

/** A change of ALTER MEASUREMENT. An undefined unit or description is kept, and "" removes it. */
export type MeasurementChange =
  | { readonly kind: "rename"; readonly to: string }
  | { readonly kind: "rename tag" | "rename field"; readonly from: string; readonly to: string }
  | { readonly kind: "drop field"; readonly field: string }
  | {
      readonly kind: "rename value";
      readonly tag: string;
      readonly from: string;
      readonly to: string;
    }
  | { readonly kind: "set type"; readonly field: string; readonly type: FieldTypeName }
  | {
      readonly kind: "describe";
      /** The field to describe, or "" for the measurement itself. */
      readonly field: string;
      readonly unit: string | undefined;
      readonly description: string | undefined;
    };

export type DropStatement =
  | (Plain<"drop database"> & { readonly name: string })
  | (Plain<"drop retention policy"> & { readonly name: string; readonly database: string })
  | (Plain<"drop continuous query"> & { readonly name: string; readonly database: string })
  | (Plain<"drop subscription"> & {
      readonly name: string;
      readonly database: string;
      readonly policy: string;
    })
  | (Plain<"drop user"> & { readonly name: string })
  | (Plain<"drop measurement"> & { readonly name: string })
  | (Plain<"drop shard"> & { readonly id: bigint })
  | (Plain<"drop api key"> & { readonly name: string; readonly database: string })
  | (Plain<"drop rules"> & { readonly name: string; readonly database: string })
  | (Plain<"drop binding"> & { readonly name: string; readonly database: string })
  | (Plain<"drop series"> & {
      readonly sources: readonly Measurement[];
      readonly condition: Expression | undefined;
    });

export type Statement =
  | SelectStatement
  | ShowStatement
  | CreateStatement
  | AlterStatement
  | DropStatement
  | (Plain<"delete"> & {
      readonly sources: readonly Measurement[];
      readonly condition: Expression | undefined;
    })
  | (Plain<"explain"> & { readonly select: SelectStatement; readonly isAnalyze: boolean })
  | (Plain<"grant"> & {
      readonly privilege: Privilege;
      readonly database: string;
      readonly user: string;
    })
  | (Plain<"grant admin"> & { readonly user: string })
  | (Plain<"revoke"> & {
      readonly privilege: Privilege;
      readonly database: string;
      readonly user: string;
    })
  | (Plain<"revoke admin"> & { readonly user: string })
  | (Plain<"set password"> & { readonly user: string; readonly password: string })
  | (Plain<"kill query"> & { readonly id: bigint; readonly host: string })
  | (Plain<"run continuous query"> & {
      readonly name: string;
      readonly database: string;
      /** The time range from the WHERE clause. The default is the last complete window. */
      readonly condition: Expression | undefined;
    });

export type StatementKind = Statement["kind"];
export type StatementOf<K extends StatementKind> = Extract<Statement, { readonly kind: K }>;
