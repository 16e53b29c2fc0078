<?php
foreach (['HOST', 'USER', 'PASSWORD', 'NAME'] as $each) define("DB_$each", getenv("WORDPRESS_DB_$each"));
if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https') $_SERVER['HTTPS'] = 'on';
$table_prefix = 'wp_';
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
