// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

public record MarkMember(String member, boolean maintenance) {}
