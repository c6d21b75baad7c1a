// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.disk.integrity.IncomingChecksums;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/// One end of a connection writes only what the other end reads.
class WireLimitsTest {
  private static final UUID ID = new UUID(1, 1);

  private final ByteArrayOutputStream sent = new ByteArrayOutputStream();
  private final WireProtocol writer = new WireProtocol(InputStream.nullInputStream(), sent, "peer");

  private WireProtocol reader() throws IOException {
    writer.flush();
    return new WireProtocol(
        new ByteArrayInputStream(sent.toByteArray()), OutputStream.nullOutputStream(), "peer");
  }

  private static ReplicaState state(int disks, String file, long size) {
    String text = "\u20ac".repeat(512);
    return new ReplicaState(
        ID,
        text,
        text,
        Instant.EPOCH,
        Consistency.CRASH,
        Consistency.CRASH,
        text,
        IntStream.range(0, disks)
            .mapToObj(each -> new ReplicaState.Member("d" + each, new UUID(2, each), "vd" + each))
            .toList(),
        List.of(),
        Map.of(file, size),
        ID);
  }

  @Test
  void theLargestStateIsReadAndALargerOneIsNotWritten() throws IOException {
    for (ReplicaState state :
        List.of(
            state(256, "definition", 1),
            state(1, "definition", ReplicaState.MAX_DEFINITION_BYTES + 1),
            state(1, "file-uefi-vars", ReplicaState.MAX_FILE_BYTES + 1),
            state(1, "file-tpm-a b", 1))) {
      assertThatThrownBy(() -> StateOffers.write(writer, state))
          .isInstanceOf(RefusedException.class);
    }
    ReplicaState largest = state(255, "file-uefi-vars", ReplicaState.MAX_FILE_BYTES);
    StateOffers.write(writer, largest);

    WireProtocol reader = reader();
    assertThat(StateOffers.read(reader, reader.words())).isEqualTo(largest);
  }

  @Test
  void aLongRefusalKeepsItsCodeAndItsBeginning() throws IOException {
    String text = "\u20ac".repeat(5000);
    writer.refuse(new RefusedException(ProblemCode.CONFLICT, "because " + text, text));

    assertThatThrownBy(reader()::answer)
        .isInstanceOfSatisfying(
            RefusedException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.CONFLICT))
        .hasMessageContaining("because");
  }

  @Test
  void theChecksumsOfTwentyTebibytesAreAccepted() {
    long size = 20L << 40;

    assertThat(IncomingChecksums.maxBytes(size)).isGreaterThan(size / (64 << 10) * Integer.BYTES);
  }
}
