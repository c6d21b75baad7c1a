// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

public record FormerMember(String name) {}
