// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.CopyOutcome;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import java.io.Closeable;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Connects a sender to the pool `p` of a receiver, over pipes.
final class ReplicaLink {
  static final String TO = "there:p";

  private final TestBed sender;
  private final Varve receiver;
  private final UnaryOperator<String> filter;
  private final @Nullable String name;
  private final long limit;

  ReplicaLink(TestBed sender, TestBed receiver) {
    this(sender, receiver.varve, UnaryOperator.identity(), null, Long.MAX_VALUE);
  }

  private ReplicaLink(
      TestBed sender,
      Varve receiver,
      UnaryOperator<String> filter,
      @Nullable String name,
      long limit) {
    this.sender = sender;
    this.receiver = receiver;
    this.filter = filter;
    this.name = name;
    this.limit = limit;
  }

  /// Changes each write of either side, as ISO 8859-1 text.
  ReplicaLink filtered(UnaryOperator<String> change) {
    return new ReplicaLink(sender, receiver, change, name, limit);
  }

  ReplicaLink receivedBy(Varve other) {
    return new ReplicaLink(sender, other, filter, name, limit);
  }

  /// With an ssh key whose command has `--sender`.
  ReplicaLink as(String senderName) {
    return new ReplicaLink(sender, receiver, filter, senderName, limit);
  }

  /// The connection breaks when either side has written this much.
  ReplicaLink breakingAfter(long bytes) {
    return new ReplicaLink(sender, receiver, filter, name, bytes);
  }

  CopyOutcome send(String disk) {
    return send(disk, DiskAddress.parseDisk(disk).disk(), TO);
  }

  CopyOutcome send(String disk, String as, String to) {
    return with(connection -> connection.send(DiskAddress.parseDisk(disk), as, to, true));
  }

  /// The results of a run.
  record Results(List<CopyOutcome> sent, Map<String, VarveException> failed)
      implements Copies.Listener {
    @Override
    public void sent(CopyOutcome outcome) {
      sent.add(outcome);
    }

    @Override
    public void failed(String disk, VarveException why) {
      failed.put(disk, why);
    }

    List<String> warnings() {
      return sent.stream().flatMap(outcome -> outcome.warnings().stream()).toList();
    }
  }

  Results sendAll(String what, Copies.Snapshotting policy) {
    List<String> disks = sender.varve.copies().disks(what);
    return sendAll(sender.varve.copies().begin(disks, policy), disks);
  }

  Results sendAll(Copies.Run run, List<String> disks) {
    return with(connection -> {
      Results results = new Results(new ArrayList<>(), new LinkedHashMap<>());
      run.send(connection, disks, null, TO, results);
      return results;
    });
  }

  private <T> T with(Function<Copies.Connection, T> work) {
    return talk(
        (in, out) -> Internals.of(receiver).replicas().receive(TestBed.POOL, null, name, in, out),
        (in, out) -> {
          try (Copies.Connection connection = sender.varve.copies().connect(in, out)) {
            return work.apply(connection);
          }
        });
  }

  /// Reads the replicas from the sender's side.
  <T> T read(Function<ReplicaReader, T> work) {
    return talk(
        (in, out) -> Internals.of(receiver).replicas().serve(TestBed.POOL, name, in, out),
        (in, out) -> {
          try (ReplicaReader reader = Internals.of(sender.varve).replicas().open(in, out, out)) {
            return work.apply(reader);
          }
        });
  }

  /// Restores the disks of a VM into the sender's pool.
  Restores.Plan restore(String vm, String as) {
    return read(
        reader -> Internals.of(sender.varve).restores().restore(spec(vm, as), over(reader), false));
  }

  Restores.Plan failback(Varve engine, String vm) {
    return read(reader ->
        Internals.of(engine)
            .restores()
            .restore(
                spec(vm, vm).toBuilder().target(Restores.Target.FAILBACK).build(),
                over(reader),
                false));
  }

  private static Restores.Spec spec(String vm, String as) {
    return Restores.Spec.of(TO, vm, TestBed.POOL).name(as).mode(Restores.Mode.DISKS_ONLY).build();
  }

  private static Restores.Transport over(ReplicaReader reader) {
    return new Restores.Transport() {
      @Override
      public ReplicaReader connect() {
        return reader;
      }

      @Override
      public Closeable export(Path socket, ReplicaReader source, List<Restores.Disk> disks) {
        throw new AssertionError("not a live restore");
      }

      @Override
      public void serving(Restores.Plan plan) {}
    };
  }

  /// Copies replicas into the sender's pool, with memory.
  Map<UUID, DiskAddress> fetch(Map<String, String> names) {
    return read(
        reader -> Internals.of(sender.varve).replicas().fetch(reader, names, TestBed.POOL, true));
  }

  private <T> T talk(
      BiConsumer<InputStream, OutputStream> server,
      BiFunction<InputStream, OutputStream, T> client) {
    try (ExecutorService thread = Executors.newSingleThreadExecutor()) {
      Pipe there = Pipe.open();
      Pipe back = Pipe.open();
      Future<Boolean> served =
          thread.submit(() -> {
            try (InputStream in = Channels.newInputStream(there.source());
                OutputStream out = output(back)) {
              server.accept(in, out);
              return true;
            }
          });
      T result;
      try (InputStream in = Channels.newInputStream(back.source());
          OutputStream out = output(there)) {
        result = client.apply(in, out);
      }
      if (limit == Long.MAX_VALUE) {
        served.get();
      }
      return result;
    } catch (IOException | InterruptedException | ExecutionException e) {
      throw new AssertionError(e);
    }
  }

  private OutputStream output(Pipe pipe) {
    return new FilterOutputStream(Channels.newOutputStream(pipe.sink())) {
      private long left = limit;

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        String text = new String(bytes, offset, length, StandardCharsets.ISO_8859_1);
        byte[] changed = filter.apply(text).getBytes(StandardCharsets.ISO_8859_1);
        out.write(changed, 0, Math.clamp(left, 0, changed.length));
        left -= changed.length;
        if (left < 0) {
          out.close();
          throw new IOException("Broken pipe");
        }
      }
    };
  }
}
