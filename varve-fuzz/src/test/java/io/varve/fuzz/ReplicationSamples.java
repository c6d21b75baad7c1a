// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.Copies;
import io.varve.engine.Varve;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.Internals;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/// The pools and the recorded conversations of the replication targets.
final class ReplicationSamples {
  private static final int MAX_ITEMS = 2;

  /// One end of a conversation.
  interface Role {
    void talk(Varve varve, InputStream in, OutputStream out);
  }

  private final Sandbox sandbox;
  private final PoolFixture source;
  private final PoolFixture partial;
  private @Nullable PoolFixture complete;
  private @Nullable PoolFixture empty;

  ReplicationSamples(Sandbox sandbox) throws IOException {
    this.sandbox = sandbox;
    source = new PoolFixture(sandbox, "source", PoolFixture::addDisk);
    try (Varve sender = source.restore()) {
      sender.snapshots().revertAndDiscard(PoolFixture.DISK.at("a"));
      sender.snapshots().delete(List.of(PoolFixture.DISK.at("b")), Duration.ZERO);
      partial =
          new PoolFixture(
              sandbox,
              "partial",
              varve ->
                  record(sender, ReplicationSamples::send, varve, ReplicationSamples::receive));
    }
  }

  /// Has the snapshots `a` and `b`.
  PoolFixture source() {
    return source;
  }

  /// A replica with the snapshot `a`.
  PoolFixture partial() {
    return partial;
  }

  /// A replica with both snapshots and a VM state.
  PoolFixture complete() throws IOException {
    if (complete == null) {
      InputStream state = new ByteArrayInputStream(state().getBytes(ISO_8859_1));
      try (Varve sender = source.restore()) {
        complete =
            new PoolFixture(
                sandbox,
                "complete",
                varve -> {
                  record(sender, ReplicationSamples::send, varve, ReplicationSamples::receive);
                  receive(varve, state, OutputStream.nullOutputStream());
                });
      }
    }
    return complete;
  }

  PoolFixture empty() throws IOException {
    if (empty == null) {
      empty = new PoolFixture(sandbox, "empty", _ -> {});
    }
    return empty;
  }

  static void send(Varve varve, InputStream in, OutputStream out) {
    try (Copies.Connection connection = varve.copies().connect(in, out)) {
      connection.send(PoolFixture.DISK, "disk", "there:p", false);
    }
  }

  static void receive(Varve varve, InputStream in, OutputStream out) {
    varve.copies().receive(PoolFixture.POOL, null, in, out);
  }

  static void serve(Varve varve, InputStream in, OutputStream out) {
    Internals.of(varve).replicas().serve(PoolFixture.POOL, null, in, out);
  }

  /// Sends each kind of request, and then restores the disk.
  static void read(Varve varve, InputStream in, OutputStream out) {
    try (ReplicaReader reader = Internals.of(varve).replicas().open(in, out, out)) {
      ReplicaInventory inventory = reader.list();
      for (ReplicaState state : inventory.states().stream().limit(MAX_ITEMS).toList()) {
        reader.checksum(state.id(), ReplicaState.DEFINITION);
      }
      for (ReplicaDisk disk : inventory.disks().stream().limit(1).toList()) {
        try (SnapshotContent content = reader.open(disk.name(), disk.current())) {
          content.map(0, content.size());
          content.read(0, ByteBuffer.allocate((int) Math.min(16, content.size())));
          content.digest();
          content.verify();
        }
        Internals.of(varve)
            .replicas()
            .fetch(reader, Map.of(disk.name(), "restored"), PoolFixture.POOL, true);
      }
    }
  }

  /// The transfer of the snapshot `b`.
  Relay.Conversation replication() throws IOException {
    try (Varve sender = source.restore();
        Varve receiver = partial.restore()) {
      return record(sender, ReplicationSamples::send, receiver, ReplicationSamples::receive);
    }
  }

  Relay.Conversation restore() throws IOException {
    try (Varve reader = empty().restore();
        Varve server = complete().restore()) {
      return record(reader, ReplicationSamples::read, server, ReplicationSamples::serve);
    }
  }

  /// The requests that the transfer of a disk without a VM does not use.
  byte[] stateAndRenames() throws IOException {
    String disk;
    try (Varve varve = source.restore()) {
      disk = "disk " + source.id() + "%2F" + varve.disks().show(PoolFixture.DISK).id();
    }
    UUID snapshot = firstSnapshot();
    return String.join(
            "\n",
            state() + "label " + disk + " " + snapshot + " renamed a+description false",
            "succeed " + disk + " 2 host " + snapshot,
            "head " + disk + " " + snapshot + " vm " + new UUID(2, 2) + " 2 host",
            "rename " + disk + " other",
            "bye\n")
        .getBytes(ISO_8859_1);
  }

  private UUID firstSnapshot() throws IOException {
    try (Varve varve = source.restore()) {
      return varve.snapshots().show(PoolFixture.DISK.at("a")).id();
    }
  }

  /// A VM state with two files.
  private String state() throws IOException {
    ByteBuffer frames = ByteBuffer.allocate(51);
    frames.put((byte) 'D').putLong(0).putLong(9).put("<domain/>".getBytes(UTF_8));
    frames.position(30).put((byte) 'E').putLong(0).putLong(1);
    Checksums.seal(frames, 0, 26);
    Checksums.seal(frames, 30, 17);
    return """
    state %s vm a 1767225600000 CRASH CRASH libvirt 4 %s
    member disk %s vda
    missing vdb
    file definition 9
    file file-uefi-vars 9
    """
            .formatted(new UUID(1, 1), new UUID(2, 2), firstSnapshot())
        + new String(frames.array(), ISO_8859_1).repeat(2);
  }

  private static Relay.Conversation record(Varve near, Role client, Varve far, Role server) {
    try (ExecutorService thread = Executors.newSingleThreadExecutor()) {
      Pipe requests = Pipe.open();
      Pipe answers = Pipe.open();
      Future<byte[]> answered = thread.submit(() -> record(far, server, requests, answers));
      return new Relay.Conversation(record(near, client, answers, requests), Relay.await(answered));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static byte[] record(Varve varve, Role role, Pipe from, Pipe to) throws IOException {
    ByteArrayOutputStream copy = new ByteArrayOutputStream();
    try (InputStream in = Channels.newInputStream(from.source());
        OutputStream peer = Channels.newOutputStream(to.sink())) {
      OutputStream both =
          new FilterOutputStream(peer) {
            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
              copy.write(bytes, offset, length);
              peer.write(bytes, offset, length);
            }
          };
      role.talk(varve, in, both);
    }
    return copy.toByteArray();
  }
}
