import { test } from "node:test";
import { checkUpdates } from "../../../../test/support/apply-update.ts";
import { Timestamp } from "../../../bson/types.ts";

test("$set keeps the position of a field, and adds new fields in name order", () => {
  checkUpdates([
    ['{"_id":1,"z":1,"a":2}', '{"$set":{"z":5}}', '{"_id":1,"z":5,"a":2}'],
    ['{"_id":1}', '{"$set":{"c":1,"a":2,"10":3,"9":4}}', '{"_id":1,"9":4,"10":3,"a":2,"c":1}'],
    ['{"_id":1,"a":1}', '{"$set":{"a":1}}', "same"],
    ['{"_id":1,"a":1}', '{"$set":{"a":{"$numberDouble":"1"}}}', '{"_id":1,"a":1.0}'],
    ['{"_id":1,"a":1}', '{"$set":{}}', "same"],
    ['{"_id":1}', '{"$setOnInsert":{"a":1,"b.c":2}}', "same"],
    ['{"_id":1,"a":5}', '{"$setOnInsert":{"a.b":1}}', "same"],
  ]);
});

test("$set follows paths and creates missing parents", () => {
  checkUpdates([
    ['{"a":{"b":1,"c":2}}', '{"$set":{"a.b":5}}', '{"a":{"b":5,"c":2}}'],
    ['{"a":{}}', '{"$set":{"a.y.z":1,"a.x":2,"a.y.b":3}}', '{"a":{"x":2,"y":{"b":3,"z":1}}}'],
    ["{}", '{"$set":{"a.0":9}}', '{"a":{"0":9}}'],
    ['{"a":[1]}', '{"$set":{"a.3":9}}', '{"a":[1,null,null,9]}'],
    ['{"a":[1,2]}', '{"$set":{"a.3.b":9,"a.0":5,"a.5":6}}', '{"a":[5,2,null,{"b":9},null,6]}'],
    ['{"a":[{"b":1}]}', '{"$set":{"a.0.b":2}}', '{"a":[{"b":2}]}'],
    ['{"a":5}', '{"$set":{"a.b.c":1}}', "28 Cannot create field 'b' in element {a: 5}"],
    ['{"a":null}', '{"$set":{"a.b":1}}', "28 Cannot create field 'b' in element {a: null}"],
    ['{"a":[1]}', '{"$set":{"a.b":1}}', "28 Cannot create field 'b' in element {a: [ 1 ]}"],
    ['{"a":[7]}', '{"$set":{"a.0.b":1}}', "28 Cannot create field 'b' in element {0: 7}"],
    ['{"a":[]}', '{"$set":{"a.1500001":1}}', "34 can't backfill more than 1500000 elements"],
  ]);
});

test("$unset removes fields, and leaves null in arrays", () => {
  checkUpdates([
    ['{"a":1,"b":2,"c":{"d":3,"e":4}}', '{"$unset":{"a":"","c.d":1}}', '{"b":2,"c":{"e":4}}'],
    ['{"a":[1,2,3]}', '{"$unset":{"a.1":""}}', '{"a":[1,null,3]}'],
    [
      '{"a":5}',
      '{"$unset":{"b":"","a.b":"","a.b.c":""}}',
      "40 Updating the path 'a.b.c' would " + "create a conflict at 'a.b'",
    ],
    ['{"a":5,"d":[1]}', '{"$unset":{"b":"","a.b":"","c.d":"","d.x":"","d.5":""}}', "same"],
  ]);
});

test("$min and $max compare values of all types", () => {
  checkUpdates([
    ['{"a":5}', '{"$min":{"a":3,"b":1}}', '{"a":3,"b":1}'],
    ['{"a":5}', '{"$min":{"a":5.5}}', "same"],
    ['{"a":5}', '{"$max":{"a":5.5}}', '{"a":5.5}'],
    ['{"a":500}', '{"$max":{"a":"x"}}', '{"a":"x"}'],
    ['{"a":5}', '{"$max":{"a":{"$numberLong":"5"}}}', "same"],
  ]);
});

test("$currentDate gives dates and timestamps", () => {
  const date = '{"a":{"$date":"2024-01-31T12:00:00Z"}}';
  const use = "Please use a boolean ('true') or a $type expression ({$type: 'timestamp/date'}).";
  checkUpdates([
    ['{"a":5}', '{"$currentDate":{"a":true}}', date],
    ["{}", '{"$currentDate":{"a":{"$type":"date"}}}', date],
    [
      "{}",
      '{"$currentDate":{"a":{"$type":"timestamp"}}}',
      '{"a":{"$timestamp":{"t":1706702400,"i":1}}}',
    ],
    ["{}", '{"$currentDate":{"a":1}}', `2 int is not valid type for $currentDate. ${use}`],
    ["{}", '{"$currentDate":{"a":{"x":1}}}', "2 Unrecognized $currentDate option: x"],
    [
      "{}",
      '{"$currentDate":{"a":{"$type":"x"}}}',
      "2 The '$type' string field is required to be " +
        "'date' or 'timestamp': {$currentDate: {field : {$type: 'date'}}}",
    ],
  ]);
  checkUpdates(
    [["{}", '{"$currentDate":{"a":{"$type":"timestamp"}}}', '{"a":{"$timestamp":{"t":7,"i":3}}}']],
    { clusterTime: new Timestamp(7, 3) },
  );
});
