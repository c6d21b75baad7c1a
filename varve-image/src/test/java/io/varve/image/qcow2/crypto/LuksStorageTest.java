// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.crypto;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.EncryptionException;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class LuksStorageTest {
  private static final long SIZE = 10_000;
  private static final byte[] PASSPHRASE = {1, 2, 3};

  /// Where a header says in which sector the disk begins.
  private static final int PAYLOAD_AT = 104;

  private final AtomicLong clock = new AtomicLong();
  private final KeyWork work = new KeyWork(new Random(1), () -> clock.addAndGet(1_000_000_000));

  @Test
  void keepsPartsOfSectorsBesideEachOther() throws IOException {
    MemoryStorage file = volume();
    byte[] expected = new byte[10_240];
    new Random(2).nextBytes(expected);
    try (LuksStorage disk = LuksStorage.open(ForwardingStorage.handleOn(file), PASSPHRASE)) {
      assertThat(disk.size()).isEqualTo(expected.length);
      disk.write(0, ByteBuffer.wrap(expected));
      Arrays.fill(expected, 700, 1700, (byte) 7);
      disk.write(700, ByteBuffer.wrap(expected, 700, 1000));
    }

    ByteBuffer found = ByteBuffer.allocate(expected.length - 3);
    try (LuksStorage disk = LuksStorage.open(file, PASSPHRASE)) {
      disk.read(3, found);
    }

    assertThat(found.array()).isEqualTo(Arrays.copyOfRange(expected, 3, expected.length));
  }

  @Test
  void refusesAWrongPassphrase() throws IOException {
    MemoryStorage file = volume();

    assertThatThrownBy(() -> LuksStorage.open(file, new byte[] {1}))
        .isInstanceOf(EncryptionException.class)
        .hasMessageContaining("Invalid password");
  }

  @Test
  void opensADiskWhoseHeaderLiesElsewhere() throws IOException {
    MemoryStorage header = volume();
    header.write(PAYLOAD_AT, ByteBuffer.allocate(Integer.BYTES));
    MemoryStorage data = new MemoryStorage("data");
    data.truncate(SIZE);
    byte[] expected = new byte[1000];
    new Random(3).nextBytes(expected);
    try (LuksStorage disk =
        LuksStorage.openDetached(
            ForwardingStorage.handleOn(data), ForwardingStorage.handleOn(header), PASSPHRASE)) {
      disk.write(0, ByteBuffer.wrap(expected));
      disk.keySlots(work).add(PASSPHRASE, new byte[] {9}, null, 1, false);
    }

    ByteBuffer found = ByteBuffer.allocate(expected.length);
    try (LuksStorage disk = LuksStorage.openDetached(data, header, new byte[] {9})) {
      disk.read(0, found);
    }

    assertThat(found.array()).isEqualTo(expected);
  }

  @Test
  void refusesAVolumeThatEndsInsideItsHeader() throws IOException {
    MemoryStorage file = volume();
    file.truncate(1_000_000);

    assertThatThrownBy(() -> LuksStorage.open(file, PASSPHRASE))
        .isInstanceOf(EncryptionException.class)
        .hasMessageContaining("Could not refresh total sector count");
  }

  private MemoryStorage volume() throws IOException {
    MemoryStorage file = new MemoryStorage("volume");
    LuksStorage.create(file, SIZE, LuksOptions.defaults(), work, PASSPHRASE);
    return file;
  }
}
