// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.ObjectStore;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.function.Consumer;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/// The merged index files of a repository, in about 60 bytes for each blob. A blob may be in
/// several packs. Thread-safe.
public final class BlobIndex {
  private static final int FIELDS = 5;
  private static final int NEXT = 4;

  private final List<Id> packs = new ArrayList<>();
  private long[] ids = new long[4 * 1024];

  /// For each blob: twice its pack's number plus 1 for a tree, offset, length, plain length, and
  /// the next entry of its slot.
  private int[] fields = new int[FIELDS * 1024];

  /// The newest entry of each hash chain. An entry is 1 plus the number of a blob, or 0 for none.
  private int[] slots = new int[4096];

  /// The ids in an index file are not verified, so its author must not be able to predict slots.
  private final long seed = new SecureRandom().nextLong();

  private final BitSet marked = new BitSet();
  private int count;

  public synchronized void add(Blob blob) {
    if (FIELDS * count == fields.length) {
      ids = Arrays.copyOf(ids, 4 * (count + count / 2));
      fields = Arrays.copyOf(fields, FIELDS * (count + count / 2));
    }
    if (packs.isEmpty() || !packs.getLast().equals(blob.pack())) {
      packs.add(blob.pack());
    }
    blob.id().storeAt(ids, count);
    fields[FIELDS * count] = 2 * (packs.size() - 1) + (blob.tree() ? 1 : 0);
    fields[FIELDS * count + 1] = (int) blob.offset();
    fields[FIELDS * count + 2] = blob.length();
    fields[FIELDS * count + 3] = blob.plainLength();
    if (count >= slots.length) {
      slots = new int[2 * slots.length];
      for (int i = 0; i < count; i++) {
        link(i);
      }
    }
    link(count++);
  }

  private void link(int number) {
    int slot = slot(Id.at(ids, number));
    fields[FIELDS * number + NEXT] = slots[slot];
    slots[slot] = number + 1;
  }

  private int slot(Id id) {
    return (int) mix(mix(mix(mix(seed ^ id.a()) ^ id.b()) ^ id.c()) ^ id.d()) & (slots.length - 1);
  }

  /// The finalizer of SplitMix64.
  private static long mix(long value) {
    long bits = (value ^ (value >>> 30)) * 0xbf58476d1ce4e5b9L;
    bits = (bits ^ (bits >>> 27)) * 0x94d049bb133111ebL;
    return bits ^ (bits >>> 31);
  }

  /// All places of a blob, in the order in which they were added.
  public synchronized List<Blob> find(Id id, boolean tree) {
    List<Blob> found = new ArrayList<>(1);
    for (int entry = slots[slot(id)]; entry != 0; entry = fields[FIELDS * (entry - 1) + NEXT]) {
      int at = FIELDS * (entry - 1);
      if (matches(entry, id, tree)) {
        found.add(
            new Blob(
                id,
                tree,
                packs.get(fields[at] / 2),
                Integer.toUnsignedLong(fields[at + 1]),
                fields[at + 2],
                fields[at + 3]));
      }
    }
    return found.reversed();
  }

  /// Marks a blob. Returns false if it is missing, or was marked before.
  public synchronized boolean mark(Id id, boolean tree) {
    for (int entry = slots[slot(id)]; entry != 0; entry = fields[FIELDS * (entry - 1) + NEXT]) {
      if (matches(entry, id, tree)) {
        boolean first = !marked.get(entry);
        marked.set(entry);
        return first;
      }
    }
    return false;
  }

  private boolean matches(int entry, Id id, boolean tree) {
    return id.equals(Id.at(ids, entry - 1)) && ((fields[FIELDS * (entry - 1)] & 1) == 1) == tree;
  }

  public boolean contains(Id id, boolean tree) {
    return !find(id, tree).isEmpty();
  }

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

  /// Decodes an index file, one pack at a time.
  static void decode(byte[] file, Consumer<Blob> blobs) {
    try (JsonParser parser = Json.MAPPER.createParser(file)) {
      parser.nextToken();
      for (String field = Json.nextField(parser); field != null; field = Json.nextField(parser)) {
        if (field.equals("packs")) {
          Json.forEach(
              parser, JsonToken.START_OBJECT, () -> decodePack(parser.readValueAsTree(), blobs));
        } else {
          parser.skipChildren();
        }
      }
    }
  }

  private static void decodePack(JsonNode pack, Consumer<Blob> blobs) {
    Id id = Id.parse(Json.text(pack, "id"));
    for (JsonNode blob : pack.path("blobs")) {
      boolean tree = Json.text(blob, "type").equals("tree");
      int maxStored = tree ? Tree.MAX_STORED_LENGTH : ObjectStore.LARGEST_OBJECT;
      int maxPlain = tree ? Tree.MAX_LENGTH : ObjectStore.LARGEST_OBJECT;
      blobs.accept(
          new Blob(
              Id.parse(Json.text(blob, "id")),
              tree,
              id,
              Json.number(blob, "offset", 0xffff_ffffL),
              (int) Json.number(blob, "length", maxStored),
              blob.has("uncompressed_length")
                  ? (int) Json.number(blob, "uncompressed_length", maxPlain)
                  : 0));
    }
  }
}
