// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.io.OutputStream;
import java.time.Instant;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;

/// A tree blob that contains only files. It is streamed, because a disk may have a million chunks.
///
/// @param files by name
public record Tree(Map<String, File> files) {
  private static final int MODE = 0600;

  /// @param content the ids of its blobs, in the layout of [Id#at]
  public record File(long size, long[] content) {
    public int blobs() {
      return content.length / 4;
    }

    public Id blob(int index) {
      return Id.at(content, index);
    }
  }

  /// Collects the content of a [File].
  public static final class FileBuilder {
    private long[] ids = new long[64];
    private int count;

    public void add(Id blob) {
      if (4 * count == ids.length) {
        ids = Arrays.copyOf(ids, 2 * ids.length);
      }
      blob.storeAt(ids, count++);
    }

    public File build(long size) {
      return new File(size, Arrays.copyOf(ids, 4 * count));
    }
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
            for (int i = 0; i < file.blobs(); i++) {
              json.writeString(file.blob(i).toString());
            }
            json.writeEndArray().writeEndObject();
          });
      json.writeEndArray().writeEndObject().writeRaw('\n');
    }
  }

  /// @throws IllegalArgumentException or a [JacksonException] if it is not a tree
  static Tree decode(byte[] blob) {
    Map<String, File> files = new HashMap<>();
    try (JsonParser parser = Json.MAPPER.createParser(blob)) {
      parser.nextToken();
      for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
        if (field.equals("nodes")) {
          Json.forEach(parser, JsonToken.START_OBJECT, () -> decodeNode(parser, files));
        } else {
          parser.skipChildren();
        }
      }
    }
    return new Tree(files);
  }

  private static void decodeNode(JsonParser parser, Map<String, File> files) {
    String name = "";
    long size = 0;
    FileBuilder content = new FileBuilder();
    for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
      switch (field) {
        case "name" -> name = parser.getString();
        case "size" -> size = parser.getLongValue();
        case "content" ->
            Json.forEach(
                parser, JsonToken.VALUE_STRING, () -> content.add(Id.parse(parser.getString())));
        default -> parser.skipChildren();
      }
    }
    files.put(name, content.build(size));
  }
}
