// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.CopyOutcome;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/// Connects a sender to the pool `p` of a receiver, over pipes.
final class ReplicaLink {
  static final String TO = "there:p";

  private final TestBed sender;
  private final Varve receiver;
  private final UnaryOperator<String> filter;

  ReplicaLink(TestBed sender, TestBed receiver) {
    this(sender, receiver.varve, UnaryOperator.identity());
  }

  private ReplicaLink(TestBed sender, Varve receiver, UnaryOperator<String> filter) {
    this.sender = sender;
    this.receiver = receiver;
    this.filter = filter;
  }

  /// The same link without the `follows` feature: each side takes the other for an older version.
  ReplicaLink withoutFollows() {
    return new ReplicaLink(
        sender,
        receiver,
        text ->
            text.replace(" follows\n", "\n").replaceAll(" [0-9a-f-]{36}%2F[0-9a-f-]{36}\n", "\n"));
  }

  ReplicaLink receivedBy(Varve other) {
    return new ReplicaLink(sender, other, filter);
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
    try (ExecutorService thread = Executors.newSingleThreadExecutor()) {
      Pipe there = Pipe.open();
      Pipe back = Pipe.open();
      Future<Boolean> received =
          thread.submit(() -> {
            try (InputStream in = Channels.newInputStream(there.source());
                OutputStream out = filtered(back)) {
              receiver.copies().receive(TestBed.POOL, null, in, out);
              return true;
            }
          });
      T result;
      try (InputStream in = Channels.newInputStream(back.source());
          OutputStream out = filtered(there);
          Copies.Connection connection = sender.varve.copies().connect(in, out)) {
        result = work.apply(connection);
      }
      received.get();
      return result;
    } catch (IOException | InterruptedException | ExecutionException e) {
      throw new AssertionError(e);
    }
  }

  private OutputStream filtered(Pipe pipe) {
    return new FilterOutputStream(Channels.newOutputStream(pipe.sink())) {
      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        String text = new String(bytes, offset, length, StandardCharsets.ISO_8859_1);
        out.write(filter.apply(text).getBytes(StandardCharsets.ISO_8859_1));
      }
    };
  }
}
