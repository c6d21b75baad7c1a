// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.nbd.protocol.ReplyHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/// The buffers of a connection begin small, grow with its load, and keep their bytes meanwhile.
class BufferGrowthTest {
  private static final int PAGE = 4096;
  private static final int SMALL = 16 << 10;
  private static final int MOST = 1 << 20;

  private final ByteBuffer content = ByteBuffer.allocate(4 * MOST);
  private final NotedWire wire = new NotedWire();

  BufferGrowthTest() {
    new Random(1).nextBytes(content.array());
  }

  /// Hands over the content, and keeps what is sent.
  private final class NotedWire implements Wire {
    /// Capacity of the buffer of each call.
    final List<Integer> capacities = new ArrayList<>();

    final ByteBuffer sent = ByteBuffer.allocate(4 * MOST);

    /// Bytes that have arrived at each read.
    int arriving = Integer.MAX_VALUE;

    private int at;

    @Override
    public int read(ByteBuffer dst) {
      assertThat(dst.hasRemaining()).as("room to read into").isTrue();
      capacities.add(dst.capacity());
      int count = Math.min(arriving, dst.remaining());
      dst.put(content.slice(at, count));
      at += count;
      return count;
    }

    @Override
    public void write(ByteBuffer src) {
      capacities.add(src.capacity());
      sent.put(src);
    }

    @Override
    public void close() {}
  }

  /// Takes messages of these lengths, and compares them with the content.
  private void receive(int most, int rounds, int... lengths) throws IOException {
    Input in = new Input(wire, most);
    int at = 0;
    for (int i = 0; i < rounds * lengths.length; i++) {
      int length = lengths[i % lengths.length];
      in.require(length, () -> {});
      byte[] message = new byte[length];
      in.bytes().get(message);
      assertThat(ByteBuffer.wrap(message).mismatch(content.slice(at, length))).isEqualTo(-1);
      at += length;
    }
  }

  @Test
  void aClientThatWaitsForEachReplyKeepsASmallInput() throws IOException {
    wire.arriving = 28 + PAGE;
    receive(MOST, 100, 28, PAGE);
    assertThat(wire.capacities).containsOnly(SMALL);
  }

  /// With the first buffer these 2 MiB would take more than 128 calls.
  @Test
  void aBusyClientIsReadInFewCalls() throws IOException {
    receive(MOST, 512, 28, PAGE);
    assertThat(wire.capacities).startsWith(SMALL).hasSizeLessThan(12);
  }

  @Test
  void theInputGrowsForALongWriteUpToItsLimit() throws IOException {
    receive(MOST, 1, 28, 600 << 10, 28, 700 << 10, 28, MOST);
    assertThat(wire.capacities).isSorted().endsWith(MOST);
  }

  @Test
  void aBusyClientGetsNoMoreThanALowLimit() throws IOException {
    receive(128 << 10, 100, 28, PAGE);
    assertThat(wire.capacities).isSorted().endsWith(128 << 10);
  }

  private Replies replies() {
    return new Replies(
        wire, new Session("disk", null, false, false, List.of()), MOST, MemoryBudget.unlimited());
  }

  /// Gathers the replies to reads of the content, sends them, and compares what has left.
  private void answer(Replies replies, int reads, int length) throws IOException {
    ByteBuffer expected = ByteBuffer.allocate(reads * (ReplyHeader.SIMPLE_LENGTH + length));
    wire.sent.clear();
    for (int i = 0; i < reads; i++) {
      int at = i * length;
      replies.data(length).put(content.slice(at, length));
      replies.dataDone(i, at, at, length, true);
      ReplyHeader.encodeSimple(expected, 0, i);
      expected.put(content.slice(at, length));
    }
    replies.send();
    assertThat(wire.sent.flip().mismatch(expected.flip())).isEqualTo(-1);
  }

  @Test
  void repliesBeginSmallAndGrowToLeaveInOneSend() throws IOException {
    Replies replies = replies();
    answer(replies, 1, PAGE);
    assertThat(wire.capacities).containsExactly(SMALL);
    answer(replies, 200, PAGE);
    assertThat(wire.capacities).hasSize(2);
  }

  @Test
  void repliesBeyondTheLimitLeaveInSeveralSends() throws IOException {
    answer(replies(), 8, 300 << 10);
    assertThat(wire.capacities).containsExactly(MOST, MOST, MOST);
  }

  @Test
  void aLongReadInOnePieceGivesItsMemoryBack() throws IOException {
    Replies replies = replies();
    answer(replies, 1, 3 * MOST);
    answer(replies, 1, PAGE);
    assertThat(wire.capacities.getLast()).isLessThanOrEqualTo(MOST);
  }
}
