// SPDX-License-Identifier: Apache-2.0
package io.varve.fuzz;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.engine.Varve;
import io.varve.engine.internal.disk.integrity.ChecksumsTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.view.Internals;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// All that the peer sends to one of the four roles of the replication protocol.
final class ReplicationTarget implements FuzzTarget {
  /// How a role reports an unchecked exception to its peer. An `IllegalArgumentException` has no
  /// cure, and otherwise only the refusal of a range has none.
  private static final Pattern CAUGHT =
      Pattern.compile(
          "refused IO_ERROR internal\\+error\\S*"
              + "|refused INVALID_REQUEST (?!\\S+are\\+outside\\+the\\+snapshot)\\S+ %\n");

  private static final Pattern REFUSAL = Pattern.compile("refused [A-Z_]+ \\S+");
  private static final int MAX_OUTPUT = 4 << 20;

  private final PoolFixture pool;
  private final ReplicationSamples.Role role;
  private final List<Seed> seeds;

  private ReplicationTarget(PoolFixture pool, ReplicationSamples.Role role, List<Seed> seeds) {
    this.pool = pool;
    this.role = role;
    this.seeds = seeds;
  }

  static FuzzTarget receiver(Sandbox sandbox) throws IOException {
    ReplicationSamples samples = new ReplicationSamples(sandbox);
    return new ReplicationTarget(
        samples.partial(),
        ReplicationSamples::receive,
        List.of(
            Seed.valid("trees", samples.replication().client()),
            Seed.valid("state", samples.stateAndRenames())));
  }

  static FuzzTarget sender(Sandbox sandbox) throws IOException {
    ReplicationSamples samples = new ReplicationSamples(sandbox);
    return new ReplicationTarget(
        samples.source(),
        ReplicationSamples::send,
        List.of(Seed.valid("trees", samples.replication().server())));
  }

  static FuzzTarget server(Sandbox sandbox) throws IOException {
    ReplicationSamples samples = new ReplicationSamples(sandbox);
    return new ReplicationTarget(
        samples.complete(),
        ReplicationSamples::serve,
        List.of(Seed.valid("restore", samples.restore().client())));
  }

  static FuzzTarget reader(Sandbox sandbox) throws IOException {
    ReplicationSamples samples = new ReplicationSamples(sandbox);
    return new ReplicationTarget(
        samples.empty(),
        ReplicationSamples::read,
        List.of(Seed.valid("restore", samples.restore().server())));
  }

  @Override
  public List<Seed> seeds() {
    return seeds;
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    seal(input);
    ByteArrayOutputStream sent = new ByteArrayOutputStream();
    OutputStream out =
        new FilterOutputStream(sent) {
          @Override
          public void write(byte[] bytes, int offset, int length) throws IOException {
            if (sent.size() > MAX_OUTPUT) {
              throw new IOException("the peer has disconnected");
            }
            sent.write(bytes, offset, length);
          }
        };
    try (Varve varve = pool.restore()) {
      trial.attempt(() -> role.talk(varve, new ByteArrayInputStream(input), out));
      // No peer may leave a pool that cannot be listed.
      Trial afterwards = new Trial();
      if (!afterwards.attempt(() -> list(varve))) {
        throw new AssertionError("the pool is unreadable", afterwards.refusals().getFirst());
      }
    }
    String answers = sent.toString(ISO_8859_1);
    Matcher caught = CAUGHT.matcher(answers);
    if (caught.find()) {
      throw new AssertionError(caught.group());
    }
    REFUSAL.matcher(answers).results().forEach(refusal -> trial.refused(refusal.group()));
  }

  private static void list(Varve varve) {
    try (ReplicaReader replicas = Internals.of(varve).replicas().open(PoolFixture.POOL)) {
      replicas.list();
    }
    varve.copies().list();
  }

  /// Repairs the checksums of the frames, and those of the checksum files in them.
  private static void seal(byte[] input) {
    String text = new String(input, ISO_8859_1);
    ByteBuffer bytes = ByteBuffer.wrap(input);
    for (int at = 0; at <= input.length - 21; ) {
      long length = input[at] == 'D' ? bytes.getLong(at + 9) : 0;
      int piece = bytes.getInt(at);
      if ("DZEX".indexOf(input[at]) >= 0 && length >= 0 && length <= input.length - at - 21) {
        if (text.startsWith("VARVSUM", at + 17)) {
          ChecksumsTarget.seal(bytes.slice(at + 17, (int) length));
        }
        Checksums.seal(bytes, at, 17 + (int) length);
        at += 21 + (int) length;
      } else if (piece >= 0 && piece <= input.length - at - 4) {
        at += 4 + piece;
      } else {
        int end = text.indexOf('\n', at);
        at = end < 0 ? input.length : end + 1;
      }
    }
  }
}
