apiVersion: v2
name: quorate
description: A distributed AI gateway with budgets that cannot be overspent
type: application
version: 0.9.0-dev
appVersion: 0.9.0-dev
kubeVersion: ">=1.27.0-0"
