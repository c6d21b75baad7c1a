// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.crypto;

import io.varve.image.qcow2.io.DataCipher;
import io.varve.image.storage.Storage;
import io.varve.image.storage.StorageCapabilities;
import io.varve.image.storage.internal.ForwardingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/// The disk inside a LUKS volume, which is a file or a device that begins with a LUKS header. Whole
/// sectors are encrypted, numbered from the beginning of the disk.
///
/// Unwritten ranges read as garbage rather than zeros, because a hole is decrypted like data.
///
/// **Threads.** See [Storage]. A write of partial sectors excludes all other writes.
public final class LuksStorage extends ForwardingStorage {
  private static final int SECTOR = SectorCipher.SECTOR;
  private static final int PIECE = 1 << 20;

  private final @Nullable Storage header;
  private final long payload;
  private final DataCipher cipher;
  private final ReadWriteLock lock = new ReentrantReadWriteLock();

  private LuksStorage(Storage volume, @Nullable Storage header, long payload, DataCipher cipher) {
    super(volume);
    this.header = header;
    this.payload = payload;
    this.cipher = cipher;
  }

  /// Opens a volume, and takes ownership of it on success.
  ///
  /// @param passphrase not kept, not changed
  /// @throws io.varve.image.EncryptionException if the header is damaged or the passphrase wrong
  public static LuksStorage open(Storage volume, byte[] passphrase) throws IOException {
    Luks luks = Luks.read(volume, 0, volume.size());
    return new LuksStorage(volume, null, luks.payloadIn(volume), luks.unlock(passphrase));
  }

  /// Opens a volume with a detached header, and takes ownership of both storages on success.
  ///
  /// @param data the payload file; the header gives the offset, normally 0
  /// @param passphrase not kept, not changed
  /// @throws io.varve.image.EncryptionException if the header is damaged or the passphrase wrong
  public static LuksStorage openDetached(Storage data, Storage header, byte[] passphrase)
      throws IOException {
    Luks luks = Luks.readDetached(header);
    return new LuksStorage(data, header, luks.payloadIn(data), luks.unlock(passphrase));
  }

  /// Returns the key slots for modification. Not thread-safe; requires exclusive access to the
  /// volume.
  public KeySlots keySlots(KeyWork work) throws IOException {
    return new KeySlots(luks(), work);
  }

  /// The header's unencrypted fields.
  public LuksInfo info() throws IOException {
    return luks().info();
  }

  private Luks luks() throws IOException {
    return header == null ? Luks.read(inner(), 0, super.size()) : Luks.readDetached(header);
  }

  /// Creates a volume for a disk of that size; flushed on return.
  ///
  /// @param passphrase not kept, not changed
  public static void create(
      Storage volume, long size, LuksOptions options, KeyWork work, byte[] passphrase)
      throws IOException {
    NewLuks luks = NewLuks.plan(volume.name(), options, work);
    volume.truncate(Math.addExact(luks.length(), size));
    luks.writeTo(volume, 0, passphrase);
    volume.flush();
  }

  /// Counts whole sectors, even if the file ends inside the last one.
  @Override
  public long size() throws IOException {
    return (Math.max(0, super.size() - payload) + SECTOR - 1) / SECTOR * SECTOR;
  }

  @Override
  public void read(long position, ByteBuffer dst) throws IOException {
    long end = Math.min(size(), position + dst.remaining());
    for (long at = position; at < end; ) {
      long first = at / SECTOR * SECTOR;
      byte[] bytes = plain(first, length(first, end));
      int from = (int) (at - first);
      int count = (int) Math.min(bytes.length - from, end - at);
      dst.put(bytes, from, count);
      at += count;
    }
    while (dst.hasRemaining()) {
      dst.put((byte) 0);
    }
  }

  @Override
  public void write(long position, ByteBuffer src) throws IOException {
    boolean whole = position % SECTOR == 0 && src.remaining() % SECTOR == 0;
    var held = whole ? lock.readLock() : lock.writeLock();
    held.lock();
    try {
      while (src.hasRemaining()) {
        position += writePiece(position, src, whole);
      }
    } finally {
      held.unlock();
    }
  }

  private int writePiece(long position, ByteBuffer src, boolean whole) throws IOException {
    long first = position / SECTOR * SECTOR;
    int length = length(first, position + src.remaining());
    byte[] bytes = whole ? new byte[length] : plain(first, length);
    int from = (int) (position - first);
    int count = Math.min(length - from, src.remaining());
    src.get(bytes, from, count);
    cipher.encrypt(first, first, bytes, 0, length);
    super.write(payload + first, ByteBuffer.wrap(bytes));
    return count;
  }

  /// Bytes of the whole sectors from `first` to `end`, at most a piece.
  private static int length(long first, long end) {
    return (int) Math.min(PIECE, (end - first + SECTOR - 1) / SECTOR * SECTOR);
  }

  private byte[] plain(long first, int length) throws IOException {
    byte[] bytes = new byte[length];
    super.read(payload + first, ByteBuffer.wrap(bytes));
    cipher.decrypt(first, first, bytes, 0, length);
    return bytes;
  }

  @Override
  public void zero(long position, long length) throws IOException {
    for (long done = 0; done < length; ) {
      int count = (int) Math.min(PIECE, length - done);
      write(position + done, ByteBuffer.allocate(count));
      done += count;
    }
  }

  @Override
  public void zeroReserved(long position, long length) throws IOException {
    zero(position, length);
  }

  /// Unsupported, because a hole would read as garbage.
  @Override
  public boolean punch(long position, long length) {
    return false;
  }

  @Override
  public void reserve(long position, long length) throws IOException {
    super.reserve(payload + position, length);
  }

  @Override
  public void truncate(long size) throws IOException {
    super.truncate(payload + size);
  }

  @Override
  public @Nullable DataRange nextData(long position) throws IOException {
    long size = size();
    return position < size ? new DataRange(position, size - position) : null;
  }

  @Override
  public StorageCapabilities capabilities() {
    return new StorageCapabilities(false, false, super.capabilities().fixedSize(), false);
  }

  @Override
  public boolean plain() {
    return false;
  }

  @Override
  public void close() throws IOException {
    cipher.close();
    try (header) {
      super.close();
    }
  }
}
