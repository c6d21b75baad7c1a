// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.server.client.JsonText;
import io.varve.server.disk.ExportPlaces;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.Map;

/// `/exports`: the disks that NBD clients can ask for.
final class ServedExports {
  private final ExportPlaces places;

  ServedExports(ExportPlaces places) {
    this.places = places;
  }

  Reply list() {
    return Reply.json(200, places.list().stream().map(ServedExports::shape).toList());
  }

  Reply attach(String body) throws IOException {
    ExportPlaces.Place place = places.attach(JsonText.text(JsonText.object(body), "disk"));
    Map<String, Object> shape = shape(place);
    shape.put("refused", places.refused(place.disk()));
    return Reply.json(201, shape).at(Api.V1 + "/exports/" + place.disk());
  }

  Reply detach(String word, boolean force) throws IOException {
    return Reply.json(200, Map.of("disk", word, "servedBy", places.detach(word, force)));
  }

  private static Map<String, Object> shape(ExportPlaces.Place place) {
    Map<String, Object> shape = new LinkedHashMap<>();
    shape.put("disk", place.disk());
    shape.put("uri", "nbd+unix:///%s?socket=%s".formatted(place.disk(), place.socket()));
    shape.put("socket", place.socket());
    shape.put("size", place.size());
    shape.put("writable", place.writable());
    shape.put("clients", place.clients());
    return shape;
  }
}
