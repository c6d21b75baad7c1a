// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The orders for a server in another process: `/open-disks` of its API.
final class RemoteOrders implements ServerOrders {
  private static final String OPEN = "/api/v1/open-disks";

  private final ServerCall server;

  RemoteOrders(ServerCall server) {
    this.server = server;
  }

  @Override
  public Open open() throws IOException {
    ServerCall.Answer answer = server.send("GET", OPEN, null);
    if (!answer.isGood()) {
      throw refused(answer);
    }
    Map<String, @Nullable Object> open = JsonText.object(answer.body());
    List<Disk> disks = new ArrayList<>();
    for (Map<String, @Nullable Object> disk : JsonText.objects(open, "disks")) {
      disks.add(
          new Disk(
              JsonText.text(disk, "disk"),
              new VmDisk(
                  JsonText.text(disk, "device"),
                  Path.of(JsonText.text(disk, "file")),
                  Boolean.TRUE.equals(disk.get("writable")))));
    }
    return new Open(
        disks,
        Boolean.TRUE.equals(open.get("opening")),
        Boolean.TRUE.equals(open.get("beginning")));
  }

  private static VmException refused(ServerCall.Answer answer) {
    try {
      Map<String, @Nullable Object> problem = JsonText.object(answer.body());
      return new VmException(
          JsonText.text(problem, "detail"), String.valueOf(problem.getOrDefault("cure", "")));
    } catch (IOException _) {
      return new VmException("the server refused with status " + answer.status(), "");
    }
  }

  private Map<String, @Nullable Object> order(String what, Map<String, ?> body) throws VmException {
    try {
      ServerCall.Answer answer = server.send("POST", OPEN + "/" + what, JsonText.of(body));
      if (answer.isGood()) {
        return JsonText.object(answer.body());
      }
      throw refused(answer);
    } catch (VmException e) {
      throw e;
    } catch (ServerCall.NobodyThereException e) {
      throw new VmException(String.valueOf(e.getMessage()), "", e);
    } catch (IOException e) {
      throw new NoAnswerException("the server did not answer: " + e.getMessage(), e);
    }
  }

  @Override
  public Duration switchTo(List<NewLayer> layers) throws VmException {
    Map<String, @Nullable Object> answer = order("switch", Map.of("layers", shown(layers)));
    return answer.get("pauseNanos") instanceof Long n ? Duration.ofNanos(n) : Duration.ZERO;
  }

  private static List<Map<String, Object>> shown(List<NewLayer> layers) {
    List<Map<String, Object>> shown = new ArrayList<>();
    for (NewLayer layer : layers) {
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("device", layer.disk().device());
      fields.put("file", layer.file());
      fields.put("layer", layer.id());
      shown.add(fields);
    }
    return shown;
  }

  @Override
  public boolean lookAgain(String device) throws VmException {
    return Boolean.TRUE.equals(order("look-again", Map.of("device", device)).get("changed"));
  }

  @Override
  public void settle() throws VmException {
    order("settle", Map.of());
  }

  @Override
  public void keep(List<String> disks) throws VmException {
    order("keep", Map.of("disks", disks));
  }

  @Override
  public void revert(String vm, List<String> disks, String snapshot, @Nullable String keepAs)
      throws VmException {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("vm", vm);
    fields.put("disks", disks);
    fields.put("snapshot", snapshot);
    if (keepAs != null) {
      fields.put("keepAs", keepAs);
    }
    order("revert", fields);
  }
}
