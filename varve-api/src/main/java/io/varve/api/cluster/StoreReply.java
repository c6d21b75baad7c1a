// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import java.util.List;

/// @param applied false if a condition did not hold, or there was nothing to delete
public record StoreReply(boolean applied, List<Item> entries) {
  public record Item(String key, String value, long revision) {}
}
