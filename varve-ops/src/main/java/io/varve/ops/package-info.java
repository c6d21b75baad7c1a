// SPDX-License-Identifier: Apache-2.0

/// What every handler works with. Each feature has a subpackage with its handlers.
package io.varve.ops;
