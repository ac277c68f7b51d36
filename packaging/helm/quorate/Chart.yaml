apiVersion: v2
name: quorate
description: A distributed AI gateway with budgets that cannot be overspent
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
