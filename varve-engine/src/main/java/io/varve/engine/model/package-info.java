// SPDX-License-Identifier: Apache-2.0

/// The parameters and results of operations: enums, specs and views.
package io.varve.engine.model;
