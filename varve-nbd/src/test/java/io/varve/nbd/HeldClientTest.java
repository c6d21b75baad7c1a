// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.nbd.part.ForwardingExport;
import java.io.IOException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A server never has to wait for a client of [NbdClient#openHeld].
class HeldClientTest {
  @TempDir Path folder;

  @Test
  void eachReplyFitsIntoTheBufferOfItsOneSocket() throws IOException {
    byte[] data = new byte[16 << 20];
    new Random(1).nextBytes(data);
    Path image = Files.write(folder.resolve("disk.raw"), data);
    Path socket = folder.resolve("s");
    Queue<Integer> reads = new ConcurrentLinkedQueue<>();
    List<Integer> buffers = new ArrayList<>();
    ByteBuffer found = ByteBuffer.allocate(data.length);

    try (Chain chain =
            Chain.open(image, LayerFormat.RAW, ChainOptions.readWrite(OpenGate.anyPlainFile()));
        NbdServer _ =
            NbdServer.start(
                ServerOptions.unix(socket), Exports.one("disk", watched(chain, reads)));
        NbdClient client =
            NbdClient.openHeld(
                NbdAddress.parse("nbd+unix:///disk?socket=" + socket),
                ClientOptions.readOnly(),
                // The JDK reports half of the kernel's size.
                held -> buffers.add(2 * held.getOption(StandardSocketOptions.SO_SNDBUF)))) {
      client.read(0, found);
      assertThat(client.details().longestRequest()).isLessThan(buffers.getFirst() * 3 / 4);
    }

    assertThat(found.flip().mismatch(ByteBuffer.wrap(data))).isEqualTo(-1);
    assertThat(buffers).hasSize(1);
    assertThat(reads).allMatch(length -> length < buffers.getFirst() * 3 / 4);
  }

  /// A 1 TiB disk whose only data is in alternating blocks of 2 KiB around its middle.
  @Test
  void theStatusOfAThinDiskTakesFewRequestsWithSmallReplies() throws IOException {
    long size = 1L << 40;
    long dataStart = size / 2 + 4096;
    long dataEnd = dataStart + (64 << 20);
    Path image = Files.write(folder.resolve("disk.raw"), new byte[4096]);
    Path socket = folder.resolve("s");
    AtomicInteger requests = new AtomicInteger();
    AtomicInteger mostExtents = new AtomicInteger();
    long[] at = {0};
    List<Long> data = new ArrayList<>();

    try (Chain chain =
            Chain.open(image, LayerFormat.RAW, ChainOptions.readWrite(OpenGate.anyPlainFile()));
        NbdServer _ =
            NbdServer.start(
                ServerOptions.unix(socket),
                Exports.one(
                    "disk",
                    new ForwardingExport(ChainExport.shared(chain, false)) {
                      @Override
                      public long size() {
                        return size;
                      }

                      @Override
                      public void status(String context, long offset, long length, StatusSink sink)
                          throws IOException {
                        requests.incrementAndGet();
                        int extents = 0;
                        for (long from = offset, end; from < offset + length; from = end) {
                          end = from < dataStart ? dataStart : from < dataEnd ? from + 2048 : size;
                          boolean isData = from >= dataStart && from < dataEnd && from % 4096 == 0;
                          mostExtents.accumulateAndGet(++extents, Math::max);
                          if (!sink.stretch(end - from, isData ? 0 : Export.ZERO)) {
                            break;
                          }
                        }
                      }
                    }));
        NbdClient client =
            NbdClient.openHeld(
                NbdAddress.parse("nbd+unix:///disk?socket=" + socket),
                ClientOptions.readOnly().withContexts(List.of(Export.ALLOCATION)),
                _ -> {})) {
      while (at[0] < size) {
        client.status(
            Export.ALLOCATION,
            at[0],
            size - at[0],
            (length, flags) -> {
              if (flags == 0) {
                data.add(at[0]);
              }
              at[0] += length;
              return true;
            });
      }
      assertThat(8L * mostExtents.get()).isLessThanOrEqualTo(client.details().longestRequest());
    }

    assertThat(at[0]).isEqualTo(size);
    assertThat(data).hasSize(16_384).startsWith(dataStart).endsWith(dataEnd - 4096);
    assertThat(requests).hasValueLessThan(30);
  }

  private static Export watched(Chain chain, Queue<Integer> reads) throws IOException {
    return new ForwardingExport(ChainExport.shared(chain, false)) {
      @Override
      public void read(long offset, ByteBuffer dst) throws IOException {
        reads.add(dst.remaining());
        super.read(offset, dst);
      }
    };
  }
}
