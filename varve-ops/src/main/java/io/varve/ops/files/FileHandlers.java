// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.ApiException;
import io.varve.api.Download;
import io.varve.api.files.CopiedFiles;
import io.varve.api.files.CopyFiles;
import io.varve.api.files.DownloadFiles;
import io.varve.api.files.FileEntry;
import io.varve.api.files.FileKind;
import io.varve.api.files.FileList;
import io.varve.api.files.FileOperations;
import io.varve.api.files.ListFiles;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.NameFilter;
import io.varve.ops.OperationContext;
import io.varve.ops.Page;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/// The handlers of [FileOperations].
public final class FileHandlers {
  /// Each reader runs helper processes, and some boot a small VM.
  private static final Semaphore READERS = new Semaphore(4, true);

  private FileHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(FileOperations.LIST, FileHandlers::list);
    handlers.add(FileOperations.COPY, FileHandlers::copy);
    handlers.add(FileOperations.DOWNLOAD, FileHandlers::download);
  }

  private record Source(@Nullable String pool, String disk, String snapshot) {}

  private interface Reader<R> {
    R read(GuestFileSystem files) throws IOException;
  }

  private static FileList list(ListFiles request, OperationContext context) throws IOException {
    Source snapshot = new Source(request.pool(), request.disk(), request.snapshot());
    String path = Objects.requireNonNullElse(request.path(), "/");
    NameFilter filter = new NameFilter(request.match());
    return read(
        context,
        snapshot,
        path,
        new VolumeChoice(request.partition(), request.volume()),
        files -> {
          List<FileEntry> all =
              files.list().stream()
                  .filter(each -> filter.matches(each.name()))
                  .map(each ->
                      new FileEntry(
                          each.name(),
                          each.isFolder(),
                          Enums.convert(each.kind(), FileKind.class),
                          each.size(),
                          each.modified()))
                  .toList();
          Page<FileEntry> page = Page.of(all, request.limit(), request.offset());
          return new FileList(files.source(), page.items(), page.total());
        });
  }

  private static CopiedFiles copy(CopyFiles request, OperationContext context) throws IOException {
    Source snapshot = new Source(request.pool(), request.disk(), request.snapshot());
    Path target = Path.of(request.to()).toAbsolutePath();
    GuestFileSystem.requireAbsolute(request.path());
    GuestFileSystem.requireNew(target);
    return read(
        context,
        snapshot,
        request.path(),
        new VolumeChoice(request.partition(), request.volume()),
        files -> {
          List<String> leftOut = files.copy(target, request.owners());
          String link =
              Files.isSymbolicLink(target) ? Files.readSymbolicLink(target).toString() : null;
          return new CopiedFiles(files.source(), target.toString(), leftOut, link);
        });
  }

  private static Download download(DownloadFiles request, OperationContext context)
      throws IOException {
    Source snapshot = new Source(request.pool(), request.disk(), request.snapshot());
    StagedDownload download = new StagedDownload(request.path());
    try {
      return read(
          context,
          snapshot,
          request.path(),
          new VolumeChoice(request.partition(), request.volume()),
          files -> {
            download
                .stage(files, request.owners())
                .forEach(each -> context.warn("left out special file: " + each));
            files.source().warnings().forEach(context::warn);
            return download;
          });
    } catch (IOException | RuntimeException e) {
      try (download) {
        throw e;
      }
    }
  }

  private static <R> R read(
      OperationContext context, Source snapshot, String path, VolumeChoice choice, Reader<R> reader)
      throws IOException {
    GuestFileSystem.requireAbsolute(path);
    if (choice.partition() != null && choice.logicalVolume() != null) {
      throw ApiException.usage(
          "`partition` and `volume` are mutually exclusive", "use only one of them");
    }
    READERS.acquireUninterruptibly();
    try (GuestDisks disks = new GuestDisks(context, choice)) {
      disks.open(snapshot.pool, snapshot.disk, snapshot.snapshot);
      try (VolumeOpener volumes = new VolumeOpener(disks, choice, context.environment())) {
        return reader.read(new GuestFileSystem(disks, volumes, choice, path));
      } finally {
        disks.requireNoDamage();
      }
    } finally {
      READERS.release();
    }
  }
}
