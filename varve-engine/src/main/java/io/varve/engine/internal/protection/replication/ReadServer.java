// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.engine.replica.SnapshotContent;
import io.varve.image.diff.internal.DiffReader;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// The serving end of the read protocol. No request changes anything but the holds of a restore.
final class ReadServer {
  static final String HELLO = "varve-read";
  static final int MAX_READ = 8 << 20;

  /// The most extents in one answer.
  static final int MAX_EXTENTS = 4096;

  private static final int MAX_OPEN = 64;

  private final LocalReader reader;
  private final WireProtocol wire;
  private final Map<Long, LocalContent> open = new HashMap<>();
  private final ByteBuffer buffer = ByteBuffer.allocate(RangeFrames.CHUNK);
  private long nextHandle;

  ReadServer(LocalReader reader, WireProtocol wire) {
    this.reader = reader;
    this.wire = wire;
  }

  void run() throws IOException {
    try (reader) {
      wire.greet(HELLO, "generations", "checksums", "holds", "settings");
      for (Words line = wire.words(); !line.keyword().equals("bye"); line = wire.words()) {
        try {
          answer(line);
        } catch (IOException | RuntimeException e) {
          if (wire.isBroken()) {
            throw e;
          }
          wire.refuse(Problems.of(e));
        }
        wire.flush();
      }
    } catch (EOFException _) {
      // A reader may leave at any time.
    } finally {
      open.values().forEach(LocalContent::close);
    }
  }

  private void answer(Words line) throws IOException {
    switch (line.keyword()) {
      case "list" -> list(reader.list());
      case "file" -> {
        UUID state = line.id(1);
        String name = line.text(2);
        RangeFrames.send(wire, sink -> reader.copyFile(state, name, RangeFrames.asStream(sink)));
      }
      case "checksum" -> wire.line("checksum", reader.checksum(line.id(1), line.text(2)));
      case "settings" -> {
        String text = Objects.requireNonNullElse(reader.settings(line.text(1)), "");
        wire.line("settings");
        wire.sendText(text);
      }
      case "diff" -> diff(line);
      case "open" -> open(line);
      case "read" -> RangeFrames.send(wire, sink -> read(line, sink));
      case "map" -> {
        for (SnapshotContent.Extent each :
            content(line).map(line.number(2), line.number(3), MAX_EXTENTS)) {
          wire.line("extent", each.offset(), each.length());
        }
        wire.line("end");
      }
      case "digest" -> wire.line("digest", content(line).digest());
      case "verify" -> {
        content(line).verify();
        wire.line("done");
      }
      case "hold" -> {
        reader.hold(line.id(1), line.id(2), line.description(3));
        wire.line("done");
      }
      case "release" -> {
        reader.release(line.id(1));
        wire.line("done");
      }
      case "close" -> {
        LocalContent content = content(line);
        open.remove(line.number(1));
        content.close();
        wire.line("done");
      }
      default -> throw line.invalid();
    }
  }

  private void list(ReplicaInventory inventory) throws IOException {
    for (ReplicaDisk disk : inventory.disks()) {
      wire.line(
          "disk",
          disk.name(),
          disk.source(),
          Objects.requireNonNullElse(disk.vm(), ""),
          disk.current(),
          disk.vmId(),
          String.join(",", disk.formerNames()),
          disk.generation(),
          disk.currentCreated() == null ? "" : disk.currentCreated().toEpochMilli());
      for (ReplicaSnapshot each : disk.snapshots()) {
        wire.line(
            "snapshot",
            each.id(),
            each.origin(),
            each.name(),
            each.parent(),
            each.created().toEpochMilli(),
            each.size(),
            each.description(),
            each.automatic(),
            String.join(",", each.formerNames()));
      }
      for (String name : disk.unreadable()) {
        wire.line("unreadable", name);
      }
    }
    for (ReplicaState state : inventory.states()) {
      StateOffers.write(wire, state);
    }
    wire.line("end");
  }

  private void diff(Words line) throws IOException {
    try (SnapshotChanges changes = reader.changes(line.text(1), line.idOrNull(2), line.id(3))) {
      RemoteChanges.offer(wire, changes.summary());
      Words next = wire.words();
      if (!next.keyword().equals("skip")) {
        RemoteChanges.send(wire, next, changes);
      }
    }
  }

  private void open(Words line) throws IOException {
    if (open.size() == MAX_OPEN) {
      throw new RefusedException(
          ProblemCode.BUSY,
          "a connection can have at most " + MAX_OPEN + " open snapshots",
          "Use a second connection.");
    }
    LocalContent content = reader.open(line.text(1), line.id(2));
    open.put(++nextHandle, content);
    wire.line("opened", nextHandle, content.size());
  }

  private void read(Words line, DiffReader.Receiver sink) throws IOException {
    LocalContent content = content(line);
    long offset = line.number(2);
    long length = line.number(3, MAX_READ);
    LocalContent.requireInside(content.size(), offset, length);
    for (long done = 0; done < length; done += RangeFrames.CHUNK) {
      content.read(
          offset + done, buffer.clear().limit((int) Math.min(RangeFrames.CHUNK, length - done)));
      sink.data(offset + done, buffer.flip());
    }
  }

  private LocalContent content(Words line) {
    LocalContent content = open.get(line.number(1));
    if (content == null) {
      throw line.invalid();
    }
    return content;
  }
}
