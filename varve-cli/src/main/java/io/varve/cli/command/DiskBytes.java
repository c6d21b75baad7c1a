// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Operation;
import io.varve.api.data.ClearRange;
import io.varve.api.data.ClearedRange;
import io.varve.api.data.DataOperations;
import io.varve.api.data.IoCounters;
import io.varve.api.data.ReadDisk;
import io.varve.api.data.WriteDisk;
import io.varve.api.data.WrittenRange;
import io.varve.api.disk.DiskRequest;
import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Bytes into disks and out of them, as a guest would put them there.
final class DiskBytes {
  private DiskBytes() {}

  /// Copies bytes of a disk to standard output.
  @Command(
      name = "read",
      description = {
        "Copies bytes of a disk or a snapshot (DISK@SNAP) to standard output. Offsets may be",
        "written as 1M or 0x100000.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk read shop 0 512 | xxd",
        "  varve disk read shop@clean 1M 64K > block",
      })
  static final class Read extends Action {
    @Parameters(index = "0", paramLabel = "DISK[@SNAP]")
    String source = "";

    @Parameters(index = "1", paramLabel = "OFFSET", converter = SizeConverter.class)
    long offset;

    @Parameters(index = "2", paramLabel = "LENGTH", converter = SizeConverter.class)
    long length;

    @Option(names = "--io", description = "print host I/O statistics on standard error")
    boolean io;

    @Override
    void run(Session session) throws Exception {
      Downloads.requireRedirect(session, "... | xxd, or ... > FILE");
      DiskAddress address = DiskAddress.parse(source);
      DiskRequest disk = new DiskRequest(address.pool(), address.disk());
      IoCounters before = io ? session.call(DataOperations.SHOW_IO, disk).io() : null;
      Downloads.print(
          session,
          session.call(
              DataOperations.READ,
              new ReadDisk(address.pool(), address.disk(), address.snapshot(), offset, length)));
      if (before != null) {
        IoText.sentence(session, session.call(DataOperations.SHOW_IO, disk).io().minus(before))
            .forEach(session::note);
      }
    }
  }

  /// Writes bytes into a disk.
  @Command(
      name = "write",
      description = {
        "Writes data to a disk at OFFSET and flushes it. The data comes from standard input, a",
        "file, or a repeated byte. Snapshots are read-only. Standard input cannot be used with",
        "--server.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve disk write shop 1M < block",
        "  varve disk write shop 0x100000 --pattern 0x5a --length 64K --io",
      })
  static final class Write extends Action {
    @Parameters(index = "0", paramLabel = "DISK")
    String disk = "";

    @Parameters(index = "1", paramLabel = "OFFSET", converter = SizeConverter.class)
    long offset;

    @Option(
        names = "--from",
        paramLabel = "FILE",
        description = "write the content of FILE; with --server, a file on the server")
    @Nullable Path from;

    @Option(
        names = "--pattern",
        paramLabel = "BYTE",
        converter = SizeConverter.class,
        description = "write this byte (0 to 255, or 0x00 to 0xff) --length times")
    @Nullable Long pattern;

    @Option(
        names = "--length",
        paramLabel = "SIZE",
        converter = SizeConverter.class,
        description = "write at most this many bytes; with --pattern, exactly this many")
    @Nullable Long length;

    @Option(names = "--io", description = "print host I/O statistics")
    boolean io;

    @Override
    void run(Session session) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      if (pattern == null && from == null && session.terminal().tty().in()) {
        throw new UsageException(
            "nothing to write: standard input is a terminal",
            "redirect the input (... < FILE), or use --from FILE or --pattern BYTE --length SIZE");
      }
      WrittenRange written =
          session.call(
              DataOperations.WRITE,
              new WriteDisk(
                  address.pool(),
                  address.disk(),
                  offset,
                  from == null ? null : session.serverPath(from),
                  pattern,
                  length,
                  io));
      session.answer(
          written,
          "%s: %s written at 0x%x and flushed"
              .formatted(disk, session.size(written.writtenBytes()), offset));
      if (written.io() != null) {
        session.also(IoText.sentence(session, written.io()));
      }
    }
  }

  /// A range of a disk, which one of two verbs empties.
  abstract static class Range extends Action {
    @Parameters(index = "0", paramLabel = "DISK")
    String disk = "";

    @Parameters(index = "1", paramLabel = "OFFSET", converter = SizeConverter.class)
    long offset;

    @Parameters(index = "2", paramLabel = "LENGTH", converter = SizeConverter.class)
    long length;

    void clear(Session session, Operation<ClearRange, ClearedRange> operation, String done) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      ClearedRange cleared =
          session.call(operation, new ClearRange(address.pool(), address.disk(), offset, length));
      session.answer(
          cleared, "%s: %s at 0x%x %s".formatted(disk, session.size(length), offset, done));
    }
  }

  /// Makes a range read as zero.
  @Command(
      name = "zero",
      description = "Zeroes a range of a disk, without writing data where possible.",
      footerHeading = "%nExample:%n",
      footer = "  varve disk zero shop 1M 64K")
  static final class Zero extends Range {
    @Override
    void run(Session session) {
      clear(session, DataOperations.ZERO, "read as zero");
    }
  }

  /// Drops a range.
  @Command(
      name = "discard",
      description = {
        "Discards a range of a disk, like a guest's TRIM. Whole clusters are returned to the",
        "file system. The content of the range is undefined afterwards.",
      },
      footerHeading = "%nExample:%n",
      footer = "  varve disk discard shop 1M 64K")
  static final class Discard extends Range {
    @Override
    void run(Session session) {
      clear(session, DataOperations.DISCARD, "discarded");
    }
  }
}
