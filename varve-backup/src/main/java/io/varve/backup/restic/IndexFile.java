// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.ObjectStore;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/// The JSON document of an index file. It is decoded as a stream, because a repository has millions
/// of entries.
final class IndexFile {
  private static final Id UNKNOWN = new Id(0, 0, 0, 0);

  private IndexFile() {}

  /// Encodes an index file.
  ///
  /// @param packs the blobs of each pack
  static byte[] encode(List<List<Blob>> packs) {
    ObjectNode file = Json.object();
    ArrayNode list = file.putArray("packs");
    for (List<Blob> blobs : packs) {
      ArrayNode entries =
          list.addObject().put("id", blobs.getFirst().pack().toString()).putArray("blobs");
      for (Blob blob : blobs) {
        ObjectNode entry =
            entries
                .addObject()
                .put("id", blob.id().toString())
                .put("type", blob.tree() ? "tree" : "data")
                .put("offset", blob.offset())
                .put("length", blob.length());
        if (blob.plainLength() != 0) {
          entry.put("uncompressed_length", blob.plainLength());
        }
      }
    }
    return Json.bytes(file);
  }

  /// Passes on the blobs, one pack after the other.
  ///
  /// @throws IllegalArgumentException or a [tools.jackson.core.JacksonException] if it is not valid
  static void decode(byte[] file, Consumer<Blob> blobs) {
    try (JsonParser parser = Json.MAPPER.createParser(file)) {
      parser.nextToken();
      for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
        if (field.equals("packs")) {
          Json.forEach(parser, JsonToken.START_OBJECT, () -> decodePack(parser, blobs));
        } else {
          parser.skipChildren();
        }
      }
    }
  }

  private static void decodePack(JsonParser parser, Consumer<Blob> sink) {
    Id pack = null;
    List<Blob> blobs = new ArrayList<>();
    for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
      switch (field) {
        case "id" -> pack = id(parser);
        case "blobs" -> {
          Id known = Objects.requireNonNullElse(pack, UNKNOWN);
          Json.forEach(parser, JsonToken.START_OBJECT, () -> blobs.add(decodeBlob(parser, known)));
        }
        default -> parser.skipChildren();
      }
    }
    if (pack == null) {
      throw new IllegalArgumentException("a pack has no id");
    }
    for (Blob blob : blobs) {
      sink.accept(
          blob.pack().equals(pack)
              ? blob
              : new Blob(
                  blob.id(), blob.tree(), pack, blob.offset(), blob.length(), blob.plainLength()));
    }
  }

  private static Blob decodeBlob(JsonParser parser, Id pack) {
    Id id = null;
    String type = null;
    long offset = -1;
    long length = -1;
    long plainLength = 0;
    for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
      switch (field) {
        case "id" -> id = id(parser);
        case "type" -> type = text(parser).getString();
        case "offset" -> offset = number(parser);
        case "length" -> length = number(parser);
        case "uncompressed_length" -> plainLength = number(parser);
        default -> parser.skipChildren();
      }
    }
    if (id == null || type == null) {
      throw new IllegalArgumentException("a blob has no id or no type");
    }
    boolean tree = type.equals("tree");
    return new Blob(
        id,
        tree,
        pack,
        within(offset, 0xffff_ffffL),
        (int) within(length, tree ? Tree.MAX_STORED_LENGTH : ObjectStore.LARGEST_OBJECT),
        (int) within(plainLength, tree ? Tree.MAX_LENGTH : ObjectStore.LARGEST_OBJECT));
  }

  private static JsonParser text(JsonParser parser) {
    if (parser.currentToken() != JsonToken.VALUE_STRING) {
      throw new IllegalArgumentException("'" + parser.currentName() + "' is not a text");
    }
    return parser;
  }

  private static Id id(JsonParser parser) {
    Id id =
        text(parser).getStringLength() == 2 * Id.LENGTH
            ? Id.ofDigits(parser.getStringCharacters(), parser.getStringOffset())
            : null;
    return id != null ? id : Id.parse(parser.getString());
  }

  private static long number(JsonParser parser) {
    if (parser.currentToken() != JsonToken.VALUE_NUMBER_INT) {
      throw new IllegalArgumentException("'" + parser.currentName() + "' is not a number");
    }
    return parser.getLongValue();
  }

  private static long within(long number, long limit) {
    if (number < 0 || number > limit) {
      throw new IllegalArgumentException("the place of a blob is missing or out of range");
    }
    return number;
  }
}
