// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Incoming streams of a pool, one file each. A partial stream stays, so that the next connection
/// can resume it.
final class PartialStreams {
  /// Partial streams of this age are deleted.
  private static final Duration LONGEST = Duration.ofDays(30);

  private static final long LOOK_EACH = 64L << 20;

  private final Context context;
  private final Path folder;
  private final PoolDirectory poolDir;

  PartialStreams(Context context, PoolDirectory poolDir) {
    this.context = context;
    this.poolDir = poolDir;
    this.folder = poolDir.root().resolve(PoolDirectory.RECEIVING);
  }

  /// @param base null for a whole disk
  private Path file(UUID snapshot, @Nullable UUID base) {
    return folder.resolve(snapshot + "." + (base == null ? WireProtocol.NONE : base.toString()));
  }

  long length(UUID snapshot, @Nullable UUID base) throws IOException {
    Path file = file(snapshot, base);
    return Files.exists(file) ? Files.size(file) : 0;
  }

  /// The digest of a partial stream, by which the sender checks that it can resume.
  String digest(UUID snapshot, @Nullable UUID base) throws IOException {
    MessageDigest digest = sha256();
    byte[] bytes = new byte[WireProtocol.PIECE];
    try (InputStream in = Files.newInputStream(file(snapshot, base))) {
      for (int read = in.read(bytes); read > 0; read = in.read(bytes)) {
        digest.update(bytes, 0, read);
      }
    }
    return HexFormat.of().formatHex(digest.digest());
  }

  static MessageDigest sha256() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }

  /// Appends to a stream from an offset. Leaves the pool's reserve free.
  OutputStream open(Fence fence, UUID snapshot, @Nullable UUID base, long from) throws IOException {
    Ownership.ensureSubfolder(folder);
    Path path = file(snapshot, base);
    if (!Files.exists(path)) {
      fence.createStaged(path, LockMode.NONE).close();
      fence.publish(path);
    }
    FileStorage file = Fence.openForWriting(path, LockMode.NONE);
    try {
      file.truncate(from);
    } catch (IOException e) {
      try (file) {
        throw e;
      }
    }
    return new OutputStream() {
      private long written;

      @Override
      public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        if (written % LOOK_EACH < length) {
          FreeSpaceGuard.in(context, poolDir.root()).require("the replica", length);
        }
        file.write(from + written, ByteBuffer.wrap(bytes, offset, length));
        written += length;
      }

      @Override
      public void close() throws IOException {
        file.close();
      }
    };
  }

  InputStream read(UUID snapshot, @Nullable UUID base) throws IOException {
    return Files.newInputStream(file(snapshot, base));
  }

  void delete(Fence fence, UUID snapshot, @Nullable UUID base) throws IOException {
    fence.delete(file(snapshot, base));
  }

  /// Deletes abandoned streams.
  void sweep() throws IOException {
    if (!Files.isDirectory(folder)) {
      return;
    }
    try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
      for (Path file : files) {
        if (isAbandoned(file)) {
          context.locks().withAnyFence(poolDir, fence -> fence.delete(file));
        }
      }
    }
  }

  private boolean isAbandoned(Path file) throws IOException {
    try {
      return context.now() - Files.getLastModifiedTime(file).toMillis() > LONGEST.toMillis();
    } catch (NoSuchFileException _) {
      // A parallel transfer has renamed or deleted its file since the listing.
      return false;
    }
  }
}
