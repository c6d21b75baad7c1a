// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import com.github.luben.zstd.ZstdDecompressCtx;
import com.github.luben.zstd.ZstdException;
import com.github.luben.zstd.ZstdInputStreamNoFinalizer;
import io.varve.ffi.crypto.Libcrypto;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.Set;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;

/// Decrypts, decompresses and verifies blobs. It reuses a buffer and zstd's context. For one
/// thread.
final class BlobDecoder implements AutoCloseable {
  private static final int LARGEST_CHUNK = 16 << 20;
  private final Key key;
  private final IntFunction<byte[]> arrays;
  private @Nullable ZstdDecompressCtx zstd;
  private byte[] compressed = {};

  BlobDecoder(Key key) {
    this(key, byte[]::new);
  }

  /// @param arrays returns an array of the given length for a result, with any contents
  BlobDecoder(Key key, IntFunction<byte[]> arrays) {
    this.key = key;
    this.arrays = arrays;
  }

  /// Null if it is damaged.
  byte @Nullable [] decode(Blob blob, byte[] buffer, int offset) {
    try {
      int length = blob.length() - Key.OVERHEAD;
      if (length < 0 || blob.length() > buffer.length - offset) {
        return null;
      }
      byte[] plain =
          blob.plainLength() == 0
              ? decrypt(blob, buffer, offset, length)
              : decompress(blob, buffer, offset, length);
      return plain != null && Id.of(plain).equals(blob.id()) ? plain : null;
    } catch (ZstdException | IOException _) {
      // The caller reports the blob as damaged.
      return null;
    }
  }

  private byte @Nullable [] decrypt(Blob blob, byte[] buffer, int offset, int length) {
    byte[] plain = arrays.apply(length);
    return key.open(buffer, offset, blob.length(), plain) ? plain : null;
  }

  private byte @Nullable [] decompress(Blob blob, byte[] buffer, int offset, int length)
      throws IOException {
    if (compressed.length < length) {
      compressed = new byte[Math.max(length, Math.min(2 * compressed.length, LARGEST_CHUNK))];
    }
    if (!key.open(buffer, offset, blob.length(), compressed)) {
      return null;
    }
    if (blob.plainLength() > LARGEST_CHUNK) {
      // The index may overstate the length, so allocate only as data arrives.
      try (InputStream in =
          new ZstdInputStreamNoFinalizer(new ByteArrayInputStream(compressed, 0, length))) {
        return in.readNBytes(blob.plainLength());
      }
    }
    if (zstd == null) {
      zstd = new ZstdDecompressCtx();
    }
    byte[] plain = arrays.apply(blob.plainLength());
    int size = zstd.decompressByteArray(plain, 0, plain.length, compressed, 0, length);
    return size == plain.length ? plain : Arrays.copyOf(plain, size);
  }

  boolean isIntact(Blob blob, byte[] buffer, int offset) {
    return (blob.tree() ? verifiedTree(blob, buffer, offset) : decode(blob, buffer, offset))
        != null;
  }

  /// Like [#decode] for a tree, whose JSON may not fit into memory. It is decompressed twice, so
  /// that only a verified blob is parsed.
  ///
  /// @throws IllegalArgumentException or a [tools.jackson.core.JacksonException] if it is no tree
  @Nullable Tree decodeTree(Blob blob, byte[] stored, Set<String> names) {
    byte[] payload = verifiedTree(blob, stored, 0);
    try (InputStream in = payload == null ? null : content(blob, payload)) {
      return in == null ? null : Tree.decode(in, names);
    } catch (IOException _) {
      // The caller reports the blob as damaged.
      return null;
    }
  }

  /// The decrypted blob, which is still compressed; null if it is damaged.
  private byte @Nullable [] verifiedTree(Blob blob, byte[] buffer, int offset) {
    byte[] payload = key.open(buffer, offset, blob.length());
    try {
      return payload != null && hasItsHash(blob, payload) ? payload : null;
    } catch (IOException _) {
      // The caller reports the blob as damaged.
      return null;
    }
  }

  private static boolean hasItsHash(Blob blob, byte[] payload) throws IOException {
    byte[] buffer = new byte[Tree.BUFFER_BYTES];
    long length = 0;
    try (InputStream in = content(blob, payload);
        Libcrypto.Sha256 hash = Crypto.library().sha256()) {
      for (int read = in.read(buffer); read >= 0; read = in.read(buffer)) {
        length += read;
        if (length > blob.size()) {
          return false;
        }
        hash.write(buffer, 0, read);
      }
      return Id.of(hash).equals(blob.id());
    }
  }

  private static InputStream content(Blob blob, byte[] payload) throws IOException {
    InputStream in = new ByteArrayInputStream(payload);
    return blob.plainLength() == 0 ? in : new ZstdInputStreamNoFinalizer(in);
  }

  @Override
  public void close() {
    if (zstd != null) {
      zstd.close();
    }
  }
}
