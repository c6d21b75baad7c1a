// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.server.client.JsonText;
import io.varve.server.disk.DiskOrders;
import io.varve.server.disk.GuestReverts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// `/open-disks`: the disks that clients have open, and the orders that verbs of other programs
/// give for them. `io.varve.server.client.ServedVm` is the other side.
final class OpenDisks {
  private final DiskOrders orders;
  private final GuestReverts reverts;

  OpenDisks(DiskOrders orders, GuestReverts reverts) {
    this.orders = orders;
    this.reverts = reverts;
  }

  Reply list() {
    boolean opening = orders.isOpening();
    boolean beginning = orders.isBeginning();
    List<Map<String, Object>> all = new ArrayList<>();
    for (DiskOrders.Shown disk : orders.list()) {
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("device", disk.key());
      fields.put("disk", disk.address());
      fields.put("file", disk.file());
      fields.put("writable", disk.writable());
      fields.put("clients", disk.clients());
      fields.put("layers", disk.layers());
      all.add(fields);
    }
    return Reply.json(
        200, Map.of("disks", all, "opening", opening, "beginning", beginning, "coming", List.of()));
  }

  Reply order(String what, String body) throws IOException {
    Map<String, @Nullable Object> order = JsonText.object(body);
    return switch (what) {
      case "switch" -> Reply.json(200, Map.of("pauseNanos", orders.switchTo(switches(order))));
      case "look-again" ->
          Reply.json(200, Map.of("changed", orders.lookAgain(JsonText.text(order, "device"))));
      case "settle" -> {
        orders.settle();
        yield Reply.json(200, Map.of());
      }
      case "keep" -> {
        reverts.keep(disks(order));
        yield Reply.json(200, Map.of());
      }
      case "revert" -> {
        reverts.revert(
            JsonText.text(order, "vm"),
            disks(order),
            JsonText.text(order, "snapshot"),
            order.get("keepAs") instanceof String name ? name : null);
        yield Reply.json(200, Map.of());
      }
      default -> Reply.problem(404, "not-found", "there is no request '" + what + "'", "");
    };
  }

  private static List<String> disks(Map<String, @Nullable Object> order) {
    return order.get("disks") instanceof List<?> disks
        ? disks.stream().map(String::valueOf).toList()
        : List.of();
  }

  private static List<DiskOrders.Switch> switches(Map<String, @Nullable Object> order)
      throws IOException {
    List<DiskOrders.Switch> switches = new ArrayList<>();
    for (Map<String, @Nullable Object> layer : JsonText.objects(order, "layers")) {
      switches.add(
          new DiskOrders.Switch(
              JsonText.text(layer, "device"),
              Path.of(JsonText.text(layer, "file")),
              UUID.fromString(JsonText.text(layer, "layer"))));
    }
    return switches;
  }
}
