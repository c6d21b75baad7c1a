// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.metadata.Tables.IoRow;
import io.varve.engine.internal.store.row.RawRow;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.model.CompactionPolicy;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.GuestIo;
import io.varve.engine.model.HostIo;
import io.varve.engine.model.JobState;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.QuorumProfile;
import io.varve.engine.model.SnapshotKind;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Encodes rows as lines: the kind, then the fields, each preceded by a tab. A line that begins
/// with `-` deletes the row with that id. `docs/format/books.md` lists the fields of each kind.
///
/// Any other kind than the built-in ones is a feature row: key, owner, then uninterpreted fields.
final class RowCodec {
  private static final int ID_LENGTH = 36;
  private static final String LAYER_FILE = ".qcow2";

  private final byte[] bytes;

  /// The start of the current line. `end` excludes its line feed.
  private int line;

  private int end;

  /// The start of the current field. `at` is the tab after it.
  private int from;

  private int at;
  private int field;

  /// The previous id in each column. Most rows repeat the pool, family and disk of the row before.
  private final int[] lastAt = new int[8];

  private final @Nullable UUID[] last = new @Nullable UUID[8];

  /// Creates a reader.
  RowCodec(byte[] bytes) {
    this.bytes = bytes;
  }

  /// @param row null for a deletion
  static void write(
      StringBuilder out, Tables tables, Table<?> table, Object id, @Nullable Object row) {
    if (row instanceof RawRow raw) {
      out.append(raw.kind());
      add(out, raw.key(), raw.owner());
      add(out, raw.fields().toArray());
    } else if (id instanceof Tables.RawKey key) {
      out.append('-').append(key.kind());
      add(out, key.key());
    } else if (row != null) {
      out.append(table.name);
      addRow(out, row);
      if (!tables.unknown.isEmpty()) {
        tables
            .unknown
            .find(new Tables.RowId(table.name, id))
            .ifPresent(more -> out.append(more.text()));
      }
    } else {
      out.append('-').append(table.name);
      if (id instanceof MemberRow) {
        addRow(out, id);
      } else {
        add(out, id);
      }
    }
    out.append('\n');
  }

  private static void addRow(StringBuilder out, Object row) {
    switch (row) {
      case PoolRow p -> {
        CompactionPolicy when = p.compaction();
        add(out, p.id(), p.name(), p.kind(), p.profile(), p.undeleteMillis());
        add(out, when.softDepth(), when.deadPercent(), p.version());
      }
      case MemberRow m -> add(out, m.pool(), m.role(), m.name());
      case LayerRow l -> {
        add(out, l.id(), l.pool(), l.family(), l.disk(), l.parent(), l.role(), l.file());
        add(out, l.createdMillis(), l.frozenMillis(), l.version());
      }
      case DiskRow d -> {
        add(out, d.id(), d.pool(), d.family(), d.name(), d.size(), d.activeLayer());
        add(out, d.computeParent(), d.createdMillis(), d.version());
      }
      case SnapshotRow s -> {
        add(out, s.id(), s.disk(), s.name(), s.kind(), s.layer(), s.internalId(), s.automatic());
        add(out, s.computeParent(), s.parentKnown(), s.createdMillis());
      }
      case HoldRow h -> add(out, h.snapshot(), h.holder(), h.reason(), h.sinceMillis());
      case DeletedRow d -> add(out, d.layer(), d.snapshot(), d.name(), d.untilMillis());
      case IntentRow i ->
          add(out, i.id(), i.pool(), i.family(), i.verb(), i.args(), i.createdMillis());
      case JobRow j -> {
        add(out, j.id(), j.pool(), j.family(), j.kind(), j.subject(), j.args(), j.state());
        add(out, j.reason(), j.startedMillis(), j.endedMillis());
        add(out, j.totalBytes(), j.doneBytes(), j.freedBytes(), j.bytesPerSecond(), j.window());
        add(out, j.createdMillis(), j.version());
      }
      case IoRow io -> {
        GuestIo guest = io.io().guest();
        HostIo host = io.io().host();
        add(out, io.disk(), guest.reads(), guest.readBytes(), guest.writes(), guest.writeBytes());
        add(out, guest.discards(), guest.flushes());
        add(out, host.reads(), host.readBytes(), host.writes(), host.writeBytes());
        add(out, host.flushes(), host.punches(), host.punchedBytes());
      }
      default -> throw new IllegalArgumentException("no row: " + row);
    }
  }

  private static void add(StringBuilder out, @Nullable Object... values) {
    for (Object value : values) {
      out.append('\t');
      if (value == null) {
        out.append("\\N");
      } else if (value instanceof String text) {
        escape(out, text);
      } else {
        out.append(value instanceof Enum<?> constant ? constant.name() : value);
      }
    }
  }

  private static void escape(StringBuilder out, String text) {
    for (int i = 0; i < text.length(); i++) {
      char c = text.charAt(i);
      switch (c) {
        case '\t' -> out.append("\\t");
        case '\n' -> out.append("\\n");
        case '\r' -> out.append("\\r");
        case '\\' -> out.append("\\\\");
        default -> out.append(c);
      }
    }
  }

  /// Applies one line.
  ///
  /// @param end excludes the line feed
  /// @throws IllegalArgumentException if it is malformed
  void read(int begin, int end, Tables tables) {
    this.line = begin;
    this.end = end;
    this.at = endOfField(begin);
    this.field = 0;
    boolean gone = begin < end && bytes[begin] == '-';
    String kind = plain(gone ? begin + 1 : begin, at);
    Object id = gone ? delete(kind, tables) : load(kind, tables);
    if (!gone && at < end) {
      tables.unknown.load(new Tables.UnknownFields(new Tables.RowId(kind, id), plain(at, end)));
    } else if (!tables.unknown.isEmpty()) {
      tables.unknown.unload(new Tables.RowId(kind, id));
    }
  }

  private Object delete(String kind, Tables tables) {
    Table<?> table = table(kind, tables);
    Object id;
    if (table == tables.raw) {
      id = new Tables.RawKey(kind, text());
    } else {
      id = table == tables.members ? member() : id();
    }
    table.unload(id);
    return id;
  }

  private Object load(String kind, Tables tables) {
    return switch (kind) {
      case "layer" -> tables.layers.load(layer());
      case "disk" -> tables.disks.load(disk());
      case "snapshot" -> tables.snapshots.load(snapshot());
      case "pool" -> tables.pools.load(pool());
      case "member" -> tables.members.load(member());
      case "hold" -> tables.holds.load(new HoldRow(id(), text(), text(), number()));
      case "deleted" -> tables.deleted.load(new DeletedRow(id(), id(), text(), number()));
      case "intent" ->
          tables.intents.load(new IntentRow(id(), id(), id(), text(), text(), number()));
      case "job" -> tables.jobs.load(job());
      case "io" -> tables.io.load(io());
      default -> tables.raw.load(raw(kind));
    };
  }

  private RawRow raw(String kind) {
    if (!RowType.isValidKind(kind)) {
      throw new IllegalArgumentException("invalid row kind: " + kind);
    }
    String key = text();
    UUID owner = idOrNull();
    List<@Nullable String> fields = new ArrayList<>();
    while (at < end) {
      fields.add(textOrNull());
    }
    return new RawRow(kind, key, owner, fields);
  }

  private static Table<?> table(String kind, Tables tables) {
    for (Table<?> table : tables.all()) {
      if (table.name.equals(kind)) {
        return table;
      }
    }
    return tables.raw;
  }

  private DiskRow disk() {
    return new DiskRow(id(), id(), id(), text(), number(), id(), textOrNull(), number(), number());
  }

  private PoolRow pool() {
    UUID id = id();
    String name = text();
    PoolKind kind = constant(PoolKind.class);
    QuorumProfile profile = constant(QuorumProfile.class);
    long undelete = number();
    CompactionPolicy when = new CompactionPolicy((int) number(), (int) number());
    return new PoolRow(id, name, "", kind, profile, undelete, when, number());
  }

  private MemberRow member() {
    UUID pool = id();
    MemberRow.Role role = constant(MemberRow.Role.class);
    return new MemberRow(pool, text(), role);
  }

  /// A layer's file must be named after its id, so that an untrusted log cannot refer to other
  /// files.
  private LayerRow layer() {
    int id = at + 1;
    return new LayerRow(
        id(),
        id(),
        id(),
        id(),
        idOrNull(),
        constant(NodeRole.class),
        file(id),
        number(),
        number(),
        number());
  }

  /// @param id the position of the layer's id
  private String file(int id) {
    String file = text();
    if (at - from != ID_LENGTH + LAYER_FILE.length()
        || !Arrays.equals(bytes, id, id + ID_LENGTH, bytes, from, from + ID_LENGTH)
        || !file.endsWith(LAYER_FILE)) {
      throw new IllegalArgumentException(
          "layer " + plain(id, id + ID_LENGTH) + " has the file " + file);
    }
    return file;
  }

  private SnapshotRow snapshot() {
    return new SnapshotRow(
        id(),
        id(),
        text(),
        constant(SnapshotKind.class),
        id(),
        textOrNull(),
        flag(),
        textOrNull(),
        flag(),
        number());
  }

  private JobRow job() {
    UUID id = id();
    UUID pool = id();
    UUID family = id();
    String kind = text();
    String subject = text();
    String args = text();
    JobRow.Status status =
        new JobRow.Status(constant(JobState.class), textOrNull(), number(), number());
    JobRow.Bytes bytes = new JobRow.Bytes(number(), number(), number());
    JobRow.Terms terms = new JobRow.Terms(number(), textOrNull());
    return new JobRow(
        id, pool, family, kind, subject, args, status, bytes, terms, number(), number());
  }

  private IoRow io() {
    UUID disk = id();
    GuestIo guest = new GuestIo(number(), number(), number(), number(), number(), number());
    HostIo host = new HostIo(number(), number(), number(), number(), number(), number(), number());
    return new IoRow(disk, new DiskIo(guest, host));
  }

  private int endOfField(int begin) {
    int i = begin;
    while (i < end && bytes[i] != '\t') {
      i++;
    }
    return i;
  }

  private String plain(int begin, int behind) {
    return new String(bytes, begin, behind - begin, StandardCharsets.UTF_8);
  }

  /// Advances to the next field. Returns false if it is null.
  private boolean next() {
    if (at >= end) {
      throw new IllegalArgumentException("a field is missing: " + plain(line, end));
    }
    from = at + 1;
    at = endOfField(from);
    field++;
    return !(at - from == 2 && bytes[from] == '\\' && bytes[from + 1] == 'N');
  }

  private @Nullable String textOrNull() {
    if (!next()) {
      return null;
    }
    String value = plain(from, at);
    if (value.indexOf('\\') < 0) {
      return value;
    }
    StringBuilder plain = new StringBuilder();
    for (int i = 0; i < value.length(); i++) {
      char c = value.charAt(i);
      if (c == '\\' && i + 1 < value.length()) {
        i++;
        c =
            switch (value.charAt(i)) {
              case 't' -> '\t';
              case 'n' -> '\n';
              case 'r' -> '\r';
              default -> value.charAt(i);
            };
      }
      plain.append(c);
    }
    return plain.toString();
  }

  private String text() {
    return required(textOrNull());
  }

  private <T> T required(@Nullable T value) {
    if (value == null) {
      throw new IllegalArgumentException("a value is missing: " + plain(line, end));
    }
    return value;
  }

  private @Nullable UUID idOrNull() {
    if (!next()) {
      return null;
    }
    int place = field % last.length;
    int known = lastAt[place];
    UUID same = last[place];
    if (same != null
        && at - from == ID_LENGTH
        && Arrays.equals(bytes, known, known + ID_LENGTH, bytes, from, at)) {
      return same;
    }
    UUID id = parseId();
    last[place] = id;
    lastAt[place] = from;
    return id;
  }

  private UUID parseId() {
    if (at - from != ID_LENGTH) {
      throw new IllegalArgumentException("no id: " + plain(from, at));
    }
    long high = 0;
    long low = 0;
    for (int i = 0; i < ID_LENGTH; i++) {
      byte b = bytes[from + i];
      if (i == 8 || i == 13 || i == 18 || i == 23) {
        if (b != '-') {
          throw new IllegalArgumentException("no id: " + plain(from, at));
        }
        continue;
      }
      int digit = b >= '0' && b <= '9' ? b - '0' : b >= 'a' && b <= 'f' ? b - 'a' + 10 : -1;
      if (digit < 0) {
        throw new IllegalArgumentException("no id: " + plain(from, at));
      }
      if (i < 18) {
        high = high << 4 | digit;
      } else {
        low = low << 4 | digit;
      }
    }
    return new UUID(high, low);
  }

  private UUID id() {
    return required(idOrNull());
  }

  private long number() {
    long number = 0;
    boolean plain = next() && at > from && at - from < 19;
    for (int i = from; plain && i < at; i++) {
      int digit = bytes[i] - '0';
      plain = digit >= 0 && digit <= 9;
      number = number * 10 + digit;
    }
    return plain ? number : Long.parseLong(plain(from, at));
  }

  private boolean flag() {
    return Boolean.parseBoolean(text());
  }

  private <E extends Enum<E>> E constant(Class<E> type) {
    return Enum.valueOf(type, text());
  }
}
