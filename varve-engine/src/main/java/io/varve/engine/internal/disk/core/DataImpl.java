// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskData;
import io.varve.engine.DiskMoment;
import io.varve.engine.DiskSession;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DiskIo;
import io.varve.engine.model.IoProbeRow;
import io.varve.engine.model.IoProbeSpec;
import io.varve.engine.model.WhereExtent;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.IoCounters;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;

/// Reads and writes the contents of disks.
public record DataImpl(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    Sources sources,
    DiskMoments moments)
    implements DiskData {
  private static final int PIECE = 1 << 20;
  private static final int MAX_CHECK_INTERVAL = 64 << 20;

  @Override
  public DiskSession open(DiskAddress source, boolean writable) {
    return session(source, writable);
  }

  private DiskMoment moment(DiskAddress source) {
    return Problems.guard(() -> moments.of(source));
  }

  private Session session(DiskAddress source, boolean writable) {
    ResolvedDisk[] disk = new ResolvedDisk[1];
    if (writable) {
      context.rows().requireWritable(resolver.disk(source).poolDir());
    }
    Session session =
        operations.opening(
            source,
            found -> {
              if (writable) {
                operations.requireNoGuest(List.of(operations.requireWritable(found)));
              }
              disk[0] = found;
              IoCounters host = new IoCounters();
              Sources.Opened opened =
                  sources.open(found, source, writable, inner -> new CountingStorage(inner, host));
              try {
                return new Session(context, found.disk(), opened, host);
              } catch (RuntimeException e) {
                opened.close();
                throw e;
              }
            });
    UUID unmapped = session.opened().unmapped();
    if (unmapped != null) {
      // Build the chain index, to speed up the next open.
      new ChainIndexes(context).catchUp(disk[0].poolDir(), disk[0].disk().family(), unmapped);
    }
    return session;
  }

  @Override
  public void read(DiskAddress source, long offset, long length, OutputStream out) {
    try (DiskMoment moment = moment(source);
        Session session = session(moment.address(), false);
        CopyVerifier verifier =
            new CopyVerifier(context, resolver.disk(source), moment.address())) {
      session.requireInside(offset, length);
      new KnownDamage(context)
          .requireNone(
              resolver.disk(source), moment.address(), RangeSet.of(offset, offset + length));
      byte[] piece = new byte[(int) Math.min(PIECE, Math.max(1, length))];
      for (long done = 0; done < length; ) {
        int step = (int) Math.min(piece.length, length - done);
        verifier.verify(offset + done, step);
        session.read(offset + done, ByteBuffer.wrap(piece, 0, step));
        out.write(piece, 0, step);
        done += step;
      }
    } catch (IOException e) {
      throw Problems.of(e);
    }
  }

  @Override
  public long write(DiskAddress disk, long offset, InputStream in, long maxLength) {
    try (Session session = session(disk, true)) {
      session.requireInside(offset, maxLength == Long.MAX_VALUE ? 0 : maxLength);
      byte[] piece = new byte[(int) Math.min(PIECE, Math.max(1, maxLength))];
      Path file = file(disk);
      long done = 0;
      long checkedUpTo = 0;
      while (done < maxLength) {
        int wanted = (int) Math.min(piece.length, maxLength - done);
        int got = Problems.guard(() -> in.readNBytes(piece, 0, wanted));
        if (got == 0) {
          break;
        }
        int fits = (int) Math.min(got, session.size() - offset - done);
        if (done >= checkedUpTo) {
          long left = Math.min(maxLength, session.size() - offset) - done;
          long expected = Math.min(left, got + waiting(in));
          checkedUpTo = done + checkFreeSpace(file, session, offset + done, expected);
        }
        session.write(offset + done, ByteBuffer.wrap(piece, 0, fits));
        done += fits;
        if (fits < got) {
          session.flush();
          throw tooLong(disk, done);
        }
      }
      session.flush();
      return done;
    }
  }

  /// The bytes known to be available, or 0 for special files that cannot report that.
  private static long waiting(InputStream in) {
    try {
      return in.available();
    } catch (IOException _) {
      return 0;
    }
  }

  private Path file(DiskAddress disk) {
    ResolvedDisk found = resolver.disk(disk);
    return found.poolDir().file(Layers.active(context, found.disk()));
  }

  /// Refuses a write that does not fit, before it fills the file system under running VMs.
  ///
  /// @param expected the bytes known to follow
  /// @return the bytes that may be written before the next check
  private long checkFreeSpace(Path file, Session session, long offset, long expected) {
    if (!Files.isRegularFile(file)) {
      return Long.MAX_VALUE / 2;
    }
    return Problems.guard(() -> {
      FreeSpaceGuard space = FreeSpaceGuard.in(context, LayerFiles.folderOf(file));
      if (space.free() < expected) {
        long needed = session.newBytes(offset, expected);
        new FreeSpaceGuard(space.folder(), space.free(), 0).require("the write", needed);
      }
      return Math.max(expected, Math.clamp(space.free() / 2, PIECE, MAX_CHECK_INTERVAL));
    });
  }

  private static VarveException tooLong(DiskAddress disk, long written) {
    return new StoreException(
        ProblemCode.NO_SPACE,
        "the input extends beyond the end of '"
            + disk
            + "': its first "
            + written
            + " bytes were written and flushed",
        "Grow the disk first (disk resize), or write less (--length).");
  }

  @Override
  public void zero(DiskAddress disk, long offset, long length) {
    try (Session session = session(disk, true)) {
      session.zero(offset, length);
      session.flush();
    }
  }

  @Override
  public void discard(DiskAddress disk, long offset, long length) {
    try (Session session = session(disk, true)) {
      session.discard(offset, length);
      session.flush();
    }
  }

  @Override
  public List<WhereExtent> where(DiskAddress source, long offset, long length) {
    if (length <= 0) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST, "a range must have at least one byte", "");
    }
    return operations.opening(
        source,
        found -> {
          Path active = found.poolDir().file(Layers.active(context, found.disk()));
          boolean written = Files.exists(active) && ImageUse.of(active).written();
          if (written && source.snapshot() == null) {
            context
                .config()
                .progress()
                .warning(
                    "disk '%s' is in use; writes that its guest has not flushed may be missing"
                        .formatted(found.address()));
          }
          Sources reader = written ? sources.besideWriter() : sources;
          return ConcurrentReadRetry.steady(() -> {
            try (Sources.Opened opened =
                reader.open(found, source, false, UnaryOperator.identity())) {
              return new WhereViews(context, found, source).of(opened, offset, length);
            }
          });
        });
  }

  @Override
  public DiskIo io(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(disk);
      return context.read(tx -> tx.diskIo(found.disk().id()));
    });
  }

  @Override
  public void resetIo(DiskAddress disk) {
    Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(disk);
      context.write(tx -> tx.resetDiskIo(found.disk().id()));
      return true;
    });
  }

  @Override
  public List<IoProbeRow> ioProbe(String pool, IoProbeSpec spec) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      poolDir.requirePresent();
      return new IoProbe(context, poolDir, spec).run();
    });
  }
}
