/** Tests typical uses of mongoose, and file storage in GridFS. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { GridFSBucket } from "mongodb";
import mongoose from "mongoose";
import { freshDatabase, MongoDatabase } from "../support/mongo-database.ts";

const database = await MongoDatabase.start();
interface Author {
  name: string;
  born?: Date;
}

interface Book {
  title: string;
  author?: mongoose.Types.ObjectId;
  tags: string[];
  price?: mongoose.Types.Decimal128;
  reviews: { stars: number; text: string }[];
}

const connection = await mongoose
  .createConnection(`mongodb://${database.address}/shop`)
  .asPromise();

test("models validate, save, populate and delete", async (t) => {
  t.after(() => connection.close());
  const Author = connection.model(
    "Author",
    new mongoose.Schema<Author>(
      {
        name: { type: String, required: true, unique: true },
        born: Date,
      },
      { timestamps: true },
    ),
  );
  const Book = connection.model(
    "Book",
    new mongoose.Schema<Book>({
      title: { type: String, index: true },
      author: { type: mongoose.Schema.Types.ObjectId, ref: "Author" },
      tags: [String],
      price: mongoose.Schema.Types.Decimal128,
      reviews: [{ stars: Number, text: String }],
    }),
  );
  await Promise.all([Author.init(), Book.init()]);
  const ann = await Author.create({ name: "Ann", born: new Date(0) });
  await assert.rejects(Author.create({ name: "Ann" }), { code: 11000 });
  await assert.rejects(Author.create({}), { name: "ValidationError" });

  const reviews = [
    { stars: 5, text: "good" },
    { stars: 2, text: "short" },
  ];
  const price = new mongoose.Types.Decimal128("9.90");
  const author = ann._id;
  const book = await Book.create({ title: "One", author, tags: ["a", "b"], price, reviews });
  await Book.insertMany([{ title: "Two", author }, { title: "Three" }]);
  book.tags.push("c");
  book.title = "First";
  await book.save();
  const first = Book.findOne({ title: "First" });
  const found = await first.populate<{ author: Author }>("author");
  assert.deepEqual([found?.author.name, [...(found?.tags ?? [])]], ["Ann", ["a", "b", "c"]]);
  assert.equal(String(found?.price), "9.90");
  assert.equal(await Book.countDocuments({ "reviews.stars": { $gte: 5 } }), 1);

  const changed = await Book.findOneAndUpdate(
    { title: "Two" },
    { $push: { tags: "x" } },
    {
      returnDocument: "after",
    },
  );
  assert.deepEqual([...(changed?.tags ?? [])], ["x"]);
  const counts = await Book.aggregate<{ _id: string; n: number }>([
    { $unwind: "$tags" },
    { $group: { _id: "$tags", n: { $sum: 1 } } },
    { $sort: { _id: 1 } },
  ]);
  assert.deepEqual(
    counts.map(({ _id, n }) => `${_id}${n}`),
    ["a1", "b1", "c1", "x1"],
  );
  await connection.transaction(async (session) => {
    await Book.deleteMany({ author }, { session });
    await Author.deleteOne({ _id: ann._id }, { session });
  });
  assert.deepEqual([await Book.countDocuments(), await Author.countDocuments()], [1, 0]);
});

test("$where finds documents by an expression, for as long as maxTimeMS allows", async () => {
  const shop = await mongoose.createConnection(`mongodb://${database.address}/where`).asPromise();
  const Pair = shop.model("Pair", new mongoose.Schema({ a: String, b: String }));
  await Pair.create([
    { a: "x", b: "y" },
    { a: "z", b: "z" },
  ]);
  const found = await Pair.find({
    $where: function (this: { a: string; b: string }) {
      return this.a === this.b;
    },
  });
  assert.deepEqual(
    found.map(({ a }) => a),
    ["z"],
  );
  const slow = Pair.find({ $where: "sleep(1000) || true" }).maxTimeMS(500);
  await assert.rejects(slow, { code: 50, message: /time limit/ });
  await assert.rejects(Pair.countDocuments({ $where: "true" }), { code: 2 });
  await shop.close();
});

test("GridFS stores files and reads parts of them", async () => {
  const client = await database.connect();
  const bucket = new GridFSBucket(freshDatabase(client), { chunkSizeBytes: 100_000 });
  const content = Buffer.from(Array.from({ length: 450_000 }, (_, at) => at % 251));
  const upload = bucket.openUploadStream("file.bin", { metadata: { kind: "test" } });
  await new Promise((resolve, reject) => {
    upload.on("error", reject).on("finish", resolve);
    upload.end(content);
  });
  const read = async (range: { start?: number; end?: number }): Promise<Buffer> => {
    const parts: Buffer[] = [];
    const download = bucket.openDownloadStream(upload.id, range);
    for await (const part of download) parts.push(part as Buffer);
    return Buffer.concat(parts);
  };
  assert.ok((await read({})).equals(content));
  const start = 99_990;
  const end = 200_010;
  assert.ok((await read({ start, end })).equals(content.subarray(start, end)));
  const [file] = await bucket.find({ filename: "file.bin" }).toArray();
  assert.deepEqual([file?.length, file?.metadata], [content.length, { kind: "test" }]);
  await bucket.delete(upload.id);
  assert.deepEqual(await bucket.find().toArray(), []);
});
