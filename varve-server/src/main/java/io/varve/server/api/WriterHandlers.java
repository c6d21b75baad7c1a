// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.export.ExportOperations;
import io.varve.api.export.OpenDisks;
import io.varve.api.export.WriterReply;
import io.varve.api.export.WriterRequest;
import io.varve.engine.VarveException;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.ops.Handlers;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Gives other processes access to the server's [ServingWriter].
public final class WriterHandlers {
  private static final WriterReply DONE = new WriterReply(null, null);

  private WriterHandlers() {}

  public static void register(Handlers handlers, ServingWriter writer) {
    handlers.add(ExportOperations.LIST_OPEN, (_, _) -> list(writer.status()));
    handlers.add(ExportOperations.WRITER, (request, _) -> call(writer, request));
  }

  private static OpenDisks list(ServingWriter.Status status) {
    List<OpenDisks.Disk> disks =
        status.open().stream()
            .map(each ->
                new OpenDisks.Disk(
                    each.disk().device(),
                    each.address(),
                    each.disk().file().toString(),
                    each.disk().writable(),
                    each.clients(),
                    each.layers(),
                    each.busyNanos()))
            .toList();
    return new OpenDisks(disks, status.opening(), status.starting(), List.of());
  }

  private static WriterReply call(ServingWriter writer, WriterRequest request) {
    try {
      return dispatch(writer, request);
    } catch (VmException e) {
      if (e.getCause() instanceof VarveException refusal) {
        throw refusal;
      }
      throw new ApiException(Problem.of(500, "internal", String.valueOf(e.getMessage()), null), e);
    }
  }

  private static WriterReply dispatch(ServingWriter writer, WriterRequest request)
      throws VmException {
    switch (request.order()) {
      case "switch" -> {
        List<NewLayer> layers = request.layers().stream().map(WriterHandlers::layer).toList();
        return new WriterReply(writer.switchLayers(layers).toNanos(), null);
      }
      case "look-again" -> {
        return new WriterReply(null, writer.reload(required("device", request.device())));
      }
      case "grow" -> {
        String device = required("device", request.device());
        return new WriterReply(null, writer.grow(device, required("size", request.size())));
      }
      case "settle" -> writer.settle();
      case "keep" -> writer.reserve(request.disks());
      case "revert" ->
          writer.revert(
              required("vm", request.vm()),
              request.disks(),
              required("snapshot", request.snapshot()),
              request.keepAs(),
              request.keepUntil());
      default ->
          throw new ApiException(
              Problem.of(404, "not-found", "there is no request '" + request.order() + "'", null));
    }
    return DONE;
  }

  private static NewLayer layer(WriterRequest.Layer layer) {
    Path file = Path.of(required("file", layer.file()));
    return new NewLayer(
        new VmDisk(required("device", layer.device()), file, true),
        file,
        required("layer", layer.layer()));
  }

  private static <T> T required(String field, @Nullable T value) {
    if (value == null) {
      throw ApiException.usage("`" + field + "` is missing", null);
    }
    return value;
  }
}
