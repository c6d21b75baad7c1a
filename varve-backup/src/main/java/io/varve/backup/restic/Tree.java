// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.backup.store.Digests;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.ObjIntConsumer;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.core.StreamReadConstraints;
import tools.jackson.core.exc.JacksonIOException;
import tools.jackson.core.json.JsonFactory;
import tools.jackson.databind.json.JsonMapper;

/// A tree blob that contains only files. Its JSON is streamed, because a disk may have a million
/// chunks, and a VM many disks.
///
/// @param files by name
public record Tree(Map<String, File> files) {
  /// The length of the largest tree, before compression.
  static final int MAX_LENGTH = Integer.MAX_VALUE;

  /// The largest tree as it is stored. Its hexadecimal ids compress to little more than half.
  public static final int MAX_STORED_LENGTH = 1536 << 20;

  /// The most blobs in one file.
  public static final int MAX_BLOBS = 1 << 22;

  /// The bytes of JSON that are processed at a time.
  static final int BUFFER_BYTES = 64 << 10;

  /// An upper bound for a node without its content.
  private static final int NODE_LENGTH = 512;

  private static final int MODE = 0600;

  /// The parser retains field names, so their length is limited too.
  private static final JsonMapper PARSER =
      new JsonMapper(
          JsonFactory.builder()
              .streamReadConstraints(
                  StreamReadConstraints.builder()
                      .maxNameLength(256)
                      .maxStringLength(64 << 10)
                      .build())
              .build());

  /// The ids of a file's blobs. They are run-length encoded, because a thin disk repeats one.
  public static final class File {
    private final long size;

    /// The id of each run, in the layout of [Id#at].
    private final long[] ids;

    /// The number of blobs up to the end of each run.
    private final int[] ends;

    private File(long size, long[] ids, int[] ends) {
      this.size = size;
      this.ids = ids;
      this.ends = ends;
    }

    public long size() {
      return size;
    }

    public int blobs() {
      return ends.length == 0 ? 0 : ends[ends.length - 1];
    }

    public int runs() {
      return ends.length;
    }

    public Id idOfRun(int run) {
      return Id.at(ids, run);
    }

    /// The number of blobs in a run.
    public int lengthOfRun(int run) {
      return ends[run] - (run == 0 ? 0 : ends[run - 1]);
    }

    /// Like a loop over [#blob], without consecutive repetitions.
    public void forEachDistinct(Consumer<Id> action) {
      for (int run = 0; run < runs(); run++) {
        action.accept(Id.at(ids, run));
      }
    }

    public Id blob(int index) {
      int found = Arrays.binarySearch(ends, Objects.checkIndex(index, blobs()));
      return Id.at(ids, found < 0 ? -found - 1 : found + 1);
    }
  }

  /// Collects the content of a [File].
  public static final class FileBuilder {
    private long[] ids = new long[4];
    private int[] ends = new int[1];
    private int runs;
    private int blobs;

    public void add(Id blob) {
      add(blob, 1);
    }

    /// @param count at least 1
    /// @throws IllegalArgumentException if the file would exceed [#MAX_BLOBS]
    public void add(Id blob, int count) {
      if (count > MAX_BLOBS - blobs) {
        throw new IllegalArgumentException("a file has more than " + MAX_BLOBS + " blobs");
      }
      if (runs == 0 || !blob.equals(Id.at(ids, runs - 1))) {
        if (runs == ends.length) {
          ids = Arrays.copyOf(ids, 8 * runs);
          ends = Arrays.copyOf(ends, 2 * runs);
        }
        blob.storeAt(ids, runs++);
      }
      blobs += count;
      ends[runs - 1] = blobs;
    }

    public File build(long size) {
      return new File(size, Arrays.copyOf(ids, 4 * runs), Arrays.copyOf(ends, runs));
    }
  }

  /// True if a tree can have this many files, with this many blobs in total.
  public static boolean fits(int files, long blobs) {
    return (files + 1L) * NODE_LENGTH + blobs * ContentArray.ELEMENT_LENGTH <= MAX_LENGTH;
  }

  /// A hash of the files' names and blobs.
  public String digest() {
    MessageDigest digest = Digests.create("SHA-256");
    new TreeMap<>(files)
        .forEach((name, file) -> {
          digest.update("%s/%d/%d/".formatted(name, file.size, file.runs()).getBytes(UTF_8));
          for (int run = 0; run < file.runs(); run++) {
            digest.update(Id.at(file.ids, run).bytes());
            digest.update(ByteBuffer.allocate(Integer.BYTES).putInt(file.ends[run]).array());
          }
        });
    return HexFormat.of().formatHex(digest.digest());
  }

  /// Writes the blob, and closes the stream.
  void encode(Instant modified, OutputStream bytes) {
    try (JsonGenerator json = Json.MAPPER.createGenerator(bytes)) {
      json.writeStartObject().writeArrayPropertyStart("nodes");
      // restic requires sorted names.
      new TreeMap<>(files)
          .forEach((name, file) -> {
            json.writeStartObject()
                .writeStringProperty("name", name)
                .writeStringProperty("type", "file")
                .writeNumberProperty("mode", MODE);
            for (String time : List.of("mtime", "atime", "ctime")) {
              json.writeStringProperty(time, modified.toString());
            }
            json.writeNumberProperty("uid", 0)
                .writeNumberProperty("gid", 0)
                .writeNumberProperty("size", file.size)
                .writeArrayPropertyStart("content");
            json.flush();
            try {
              ContentArray.write(file, bytes);
            } catch (IOException e) {
              throw JacksonIOException.construct(e);
            }
            json.writeEndArray().writeEndObject();
          });
      json.writeEndArray().writeEndObject().writeRaw('\n');
    }
  }

  /// @param names the files to return; others take no memory
  /// @throws IllegalArgumentException or a [JacksonException] if it is not a tree
  static Tree decode(InputStream blob, Set<String> names) {
    Map<String, File> files = new HashMap<>();
    ContentArray.Input input = new ContentArray.Input(blob);
    try (JsonParser parser = PARSER.createParser(input)) {
      parser.nextToken();
      for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
        if (field.equals("nodes")) {
          Json.forEach(
              parser, JsonToken.START_OBJECT, () -> decodeNode(parser, input, names, files));
        } else {
          parser.skipChildren();
        }
      }
    }
    return new Tree(files);
  }

  private static void decodeNode(
      JsonParser parser, ContentArray.Input input, Set<String> names, Map<String, File> files) {
    String name = "";
    long size = 0;
    FileBuilder content = new FileBuilder();
    for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
      switch (field) {
        case "name" -> name = parser.getString();
        case "size" -> size = parser.getLongValue();
        case "content" -> {
          if (name.isEmpty() || names.contains(name)) {
            takeIds(parser, input, content::add);
            Json.forEach(
                parser, JsonToken.VALUE_STRING, () -> content.add(Id.parse(parser.getString())));
          } else {
            takeIds(parser, input, (_, _) -> {});
            parser.skipChildren();
          }
        }
        default -> parser.skipChildren();
      }
    }
    if (names.contains(name)) {
      files.put(name, content.build(size));
    }
  }

  /// Does nothing unless the parser has just opened an array, and has not read ahead.
  private static void takeIds(
      JsonParser parser, ContentArray.Input input, ObjIntConsumer<Id> runs) {
    if (parser.currentToken() == JsonToken.START_ARRAY
        && parser.currentLocation().getByteOffset() == input.delivered()) {
      try {
        input.takeIds(runs);
      } catch (IOException e) {
        throw JacksonIOException.construct(e);
      }
    }
  }
}
