// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.CorruptImageException;
import io.varve.image.UnsupportedImageException;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Random;
import java.util.UUID;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Test;

class VhdxLogTest {
  private static final int MIB = 1 << 20;
  private static final int UNIT = 4096;
  private static final UUID ZERO = new UUID(0, 0);

  private final MemoryStorage file = new MemoryStorage("image.vhdx");

  /// An entry of one unit with one descriptor of zeros, its checksum right.
  private static ByteBuffer entry(long sequence) {
    ByteBuffer entry = ByteBuffer.allocate(UNIT).order(ByteOrder.LITTLE_ENDIAN);
    entry.putInt(0, 0x65676f6c).putInt(8, UNIT).putLong(16, sequence).putInt(24, 1);
    entry.putLong(32, 1).putLong(40, 2);
    entry.putInt(64, 0x6f72657a).putLong(72, UNIT).putLong(80, 0).putLong(88, sequence);
    return withSum(entry);
  }

  private static ByteBuffer withSum(ByteBuffer entry) {
    CRC32C crc = new CRC32C();
    crc.update(entry.putInt(4, 0).slice(0, entry.capacity()));
    return entry.putInt(4, (int) crc.getValue());
  }

  private void check(long logLength) throws IOException {
    UUID log = Guid.at(entry(7), 32);
    new VhdxLog(file, new VhdxHeader(1, ZERO, log, 0, logLength, MIB)).requireEmpty();
  }

  @Test
  void refusesAnImageWhoseLogHoldsChanges() throws IOException {
    file.write(MIB + 3L * UNIT, entry(7));
    assertThatThrownBy(() -> check(MIB))
        .isInstanceOfSatisfying(
            UnsupportedImageException.class,
            e ->
                assertThat(e.words())
                    .contains("opened read-only, but contains a log that needs to be replayed"));
  }

  /// Two entries, of which the older writes data and the newer zeros over a part of it.
  @Test
  void writesWhatTheLogHoldsToItsPlaces() throws IOException {
    NewForeign.vhdx(file, 8 * MIB, 0, 0, false, true, new NewImageIds(new Random(1), 0));
    int place = 7 * MIB;
    ByteBuffer older = ByteBuffer.allocate(2 * UNIT).order(ByteOrder.LITTLE_ENDIAN);
    older.putInt(0, 0x65676f6c).putInt(8, 2 * UNIT).putLong(16, 4).putInt(24, 1);
    older.putLong(32, 1).putLong(40, 2);
    older.putInt(64, 0x63736564).putInt(68, 9).putLong(72, 8).putLong(80, place).putLong(88, 4);
    older.putInt(UNIT, 0x61746164).put(UNIT + 100, (byte) 7);
    ByteBuffer newer = entry(5).putLong(80, place + UNIT);
    file.write(place, ByteBuffer.wrap(new byte[] {1}));
    file.write(place + UNIT, ByteBuffer.wrap(new byte[] {1}));
    file.write(MIB, withSum(older).rewind());
    file.write(MIB + 2 * UNIT, withSum(newer).rewind());
    VhdxHeader header = new VhdxHeader(2, ZERO, Guid.at(older, 32), 0, MIB, MIB);

    assertThat(new VhdxLog(file, header).replay()).isTrue();

    ByteBuffer found = VhdxHeader.bytes(file, place, 2 * UNIT);
    assertThat(found.getLong(0)).isEqualTo(8);
    assertThat(found.get(100)).isEqualTo((byte) 7);
    assertThat(found.getInt(UNIT - 4)).isEqualTo(9);
    assertThat(found.get(UNIT)).isZero();
    assertThat(Guid.isZero(VhdxHeader.read(file).logGuid())).isTrue();
    assertThat(new VhdxLog(file, VhdxHeader.read(file)).replay()).isFalse();
  }

  /// The newest entry counts: an older one may tell of a time before the file was made shorter.
  @Test
  void mendsNoFileThatLostItsEnd() throws IOException {
    NewForeign.vhdx(file, 8 * MIB, 0, 0, false, true, new NewImageIds(new Random(1), 0));
    long length = file.size();
    ByteBuffer older = entry(4).putLong(48, 2 * length).putLong(56, length).putLong(80, 7 * MIB);
    ByteBuffer newer = entry(5).putLong(48, length).putLong(56, length + MIB).putLong(80, 7 * MIB);
    file.write(MIB, withSum(older).rewind());
    file.write(MIB + UNIT, withSum(newer).rewind());
    VhdxHeader header = new VhdxHeader(2, ZERO, Guid.at(older, 32), 0, MIB, MIB);
    file.truncate(length - MIB);

    assertThatThrownBy(() -> new VhdxLog(file, header).replay())
        .isInstanceOf(CorruptImageException.class)
        .hasMessageContaining("truncated");
    assertThat(file.size()).isEqualTo(length - MIB);

    file.truncate(length);
    assertThat(new VhdxLog(file, header).replay()).isTrue();
    assertThat(file.size()).isEqualTo(length + MIB);
  }

  @Test
  void refusesToGrowTheFileToTheLastOffset() throws IOException {
    NewForeign.vhdx(file, 8 * MIB, 0, 0, false, true, new NewImageIds(new Random(1), 0));
    ByteBuffer entry = entry(4).putLong(56, Long.MAX_VALUE).putLong(80, 7 * MIB);
    file.write(MIB, withSum(entry).rewind());
    VhdxHeader header = new VhdxHeader(2, ZERO, Guid.at(entry, 32), 0, MIB, MIB);

    assertThatThrownBy(() -> new VhdxLog(file, header).replay())
        .isInstanceOf(CorruptImageException.class);
  }

  @Test
  void takesALogWithoutAValidEntry() throws IOException {
    ByteBuffer wrongSum = entry(7);
    file.write(MIB, wrongSum.putInt(4, wrongSum.getInt(4) + 1).rewind());
    file.write(MIB + UNIT, withSum(entry(7).putLong(32, 99)).rewind());
    file.write(MIB + 2L * UNIT, withSum(entry(7).putLong(88, 8)).rewind());
    file.write(MIB + 3L * UNIT, withSum(entry(7).putLong(16, 0)).rewind());
    assertThatCode(() -> check(MIB)).doesNotThrowAnyException();
  }

  @Test
  void asksNothingWhereTheHeaderNamesNoLog() throws IOException {
    file.write(MIB, entry(7));
    VhdxHeader none = new VhdxHeader(1, ZERO, ZERO, 0, MIB, MIB);
    assertThatCode(() -> new VhdxLog(file, none).requireEmpty()).doesNotThrowAnyException();
  }

  @Test
  void endsWhereHostileEntriesOverlap() throws IOException {
    for (int i = 0; i < MIB / UNIT; i++) {
      file.write(MIB + (long) i * UNIT, entry(7).putInt(8, MIB).rewind());
    }
    assertThatThrownBy(() -> check(MIB))
        .isInstanceOf(CorruptImageException.class)
        .hasMessageContaining("overlap");
  }

  @Test
  void refusesALogOutOfPlace() {
    VhdxHeader odd = new VhdxHeader(1, ZERO, ZERO, 0, MIB, 4096);
    assertThatThrownBy(() -> new VhdxLog(file, odd).requireEmpty())
        .isInstanceOf(CorruptImageException.class);
    VhdxHeader newer = new VhdxHeader(1, ZERO, ZERO, 1, MIB, MIB);
    assertThatThrownBy(() -> new VhdxLog(file, newer).requireEmpty())
        .isInstanceOf(CorruptImageException.class);
  }
}
